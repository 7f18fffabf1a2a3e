// Package shellwords writes commands that people can paste into a shell.
package shellwords

import (
	"strings"
	"unicode"

	"github.com/tae/tae/internal/base/lazyregexp"
)

var plainWord = lazyregexp.New(`^[\w./-][\w./:,=-]*$`)

// Join quotes arguments for a POSIX shell. It replaces control characters, on which a
// terminal acts even within quotes.
func Join(args ...string) string {
	var words []string
	for _, arg := range args {
		if !plainWord().MatchString(arg) {
			arg = Quote(arg)
		}
		words = append(words, arg)
	}
	return strings.Join(words, " ")
}

// Quote is Join for one argument, which it quotes even if the shell does not need that.
func Quote(arg string) string {
	printable := func(r rune) rune {
		if unicode.IsGraphic(r) || unicode.Is(unicode.Join_Control, r) { // Persian words and emoji have joiners
			return r
		}
		return unicode.ReplacementChar
	}
	return "'" + strings.ReplaceAll(strings.Map(printable, arg), "'", `'\''`) + "'"
}
