// Package lazyregexp compiles a regular expression on its first use. A command uses few of the
// program's expressions, and would otherwise compile all of them at every start.
package lazyregexp

import (
	"os"
	"regexp"
	"strings"
	"sync"
)

// New returns a function that returns the compiled expression. The function is safe for concurrent
// use, and panics if expr is invalid. In a test New itself panics, so that no invalid expression
// goes unnoticed.
func New(expr string) func() *regexp.Regexp {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
	// testing.Testing would link the testing package into every program.
	if len(os.Args) > 0 && strings.HasSuffix(os.Args[0], ".test") {
		compiled()
	}
	return compiled
}
