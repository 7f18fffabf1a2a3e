package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/protocol"
)

func TestReadNames(t *testing.T) {
	for text, want := range map[string]string{
		"a\nb\n":                            "[a b]",
		"\ufeffa\r\n\r\n \t b \r\na":        "[a b]",
		"a\rb\r":                            "[a b]",
		"\xff\xfea\x00\r\x00\n\x00b\x00":    "[a b]",
		"a\n\ntenant-*\n":                   `standard input: line 3: "tenant-*" is not`,
		"a\n# b\n":                          "line 2",
		"a,b\n":                             "line 1",
		"a b\n":                             "line 1",
		"Name\na\n":                         "line 1",
		"\r\n \n":                           "lists no keyset",
		strings.Repeat("a\n", maxNamesFile): "limit",
	} {
		names, err := ReadNames("-", strings.NewReader(text))
		got := fmt.Sprint(names)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || err != nil && (names != nil || exit.Code(err) != exit.Input) {
			t.Errorf("%.40q: got %q, want %q", text, got, want)
		}
	}
}

func FuzzNames(f *testing.F) {
	f.Add([]byte("\ufeffa\r\n\r\n b\n"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		names, err := ParseNames(raw)
		if err != nil {
			return
		}
		again, err := ParseNames([]byte(strings.Join(names, "\n")))
		if err != nil || !slices.Equal(again, names) || slices.ContainsFunc(names, func(name string) bool { return protocol.CheckName(name) != nil }) {
			t.Errorf("%q became %q, %v", names, again, err)
		}
	})
}
