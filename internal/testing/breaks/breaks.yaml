# The accepted breaks of programs that were written for the previous release. Each needs a gain for users,
# and an upgrade step in CHANGELOG.md. breaks.go explains the fields, and .ci/record-release empties the list.

- reason: The hidden flag --token-version accepted only its default, for the scripts of 0.17.0.
  scripts:
    - script: tokens.txt
      line: exec tae-client $OWNER rotate --token-only named --token-version 2 single.tae
      instead: exec tae-client $OWNER rotate --token-only named single.tae

- reason: Keyset.Rotate fails an object that fewer than 2t-1 nodes have confirmed. It kept a copy instead, which nobody checked, while a faulty node could spoil the object.

- reason: A stream uses several cores if one end is a file or a pipe, and otherwise takes turns. file_format decided that, so the default was slow, and the setting unsafe on one connection.
