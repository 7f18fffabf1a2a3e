package lazyregexp

import (
	"os"
	"testing"
)

func panics(f func()) (panicked bool) {
	defer func() { panicked = recover() != nil }()
	f()
	return false
}

func TestCompilesOnFirstUseButInTests(t *testing.T) {
	if !panics(func() { New("(") }) {
		t.Error("a test accepts an invalid expression")
	}
	defer func(args []string) { os.Args = args }(os.Args)
	os.Args = []string{"tae-client"}
	if invalid := New("("); !panics(func() { invalid() }) {
		t.Error("an invalid expression is usable")
	}
	digits := New(`^\d+$`)
	if first := digits(); first != digits() || !first.MatchString("42") {
		t.Error("the expression is compiled twice, or does not match")
	}
}
