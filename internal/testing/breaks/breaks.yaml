# The accepted breaks of programs that were written for the previous release. Each needs a gain for users,
# and an upgrade step in CHANGELOG.md. breaks.go explains the fields, and .ci/record-release empties the list.

