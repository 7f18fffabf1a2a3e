// Package compat tests the two compatibility promises of CONTRIBUTING.md: what a release
// stored still opens, and its command lines are still accepted.
//
// testdata/333640b.zip was written by that commit's programs through testdata/freeze.sh.
// It is never regenerated; a later release adds an archive of its own.
package compat
