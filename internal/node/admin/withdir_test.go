package admin

import (
	"strings"
	"testing"
)

// @ marks the places of the flag.
func TestWithDir(t *testing.T) {
	for _, marked := range []string{
		"see `tae-node doctor@`, or `tae-node keyset list --pending@`",
		"run `tae-node keyset repair --all@` first",
		"run on n2:\n    tae-node keyset destroy a --epoch 1 --now@\n    tae-node keyset delete b --now@\n  keyset c",
		"use `tae-node keyset replace` or `reshare` first",
		"start it with `tae-node run --dir other`",
		"run `tae-node keyset abort a --dir other`",
		"run `tae-client rotate --stores FILE`",
	} {
		got := WithDir(strings.ReplaceAll(marked, "@", ""), "my $1")
		if want := strings.ReplaceAll(marked, "@", " --dir 'my $1'"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
