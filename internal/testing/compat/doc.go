// Package compat tests the two compatibility promises of CONTRIBUTING.md: what a release
// stored still opens, and its command lines are still accepted.
//
// testdata/COMMIT.zip was written by that release's programs through testdata/freeze.sh, and
// testdata/COMMIT.txt lists its command lines. Neither is ever regenerated.
//
// Without the build tag system, the tests open only the data of the latest release, and check no command line.
package compat
