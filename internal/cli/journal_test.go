package cli

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
)

func TestJournalMarksWarningsAndErrors(t *testing.T) {
	logText := func(level slog.Level, message string) func(io.Writer) {
		return func(w io.Writer) { slog.New(slog.NewTextHandler(w, nil)).Log(t.Context(), level, message) }
	}
	writes := func(texts ...string) func(io.Writer) {
		return func(w io.Writer) {
			for _, text := range texts {
				if n, err := io.WriteString(w, text); n != len(text) || err != nil {
					t.Errorf("%q: wrote %d bytes, %v", text, n, err)
				}
			}
		}
	}
	for name, c := range map[string]struct {
		write func(io.Writer)
		want  string // the prefix of each line, and a comma
	}{
		"a command's warning":   {func(w io.Writer) { Warnf(w, "slow") }, "<4>,"},
		"slog's warning":        {logText(slog.LevelWarn, "slow"), "<4>,"},
		"slog's error":          {logText(slog.LevelError, "failed"), "<3>,"},
		"the SDK's warning":     {writes("2026/03/01 12:00:00 WARN slow\n2026/03/01 12:00:00 INFO WARN \n"), "<4>,,"},
		"a batch of the node's": {writes(`{"level":"info"}` + "\n" + `{"level":"error"}` + "\n" + `{"level":"warn"}` + "\n"), ",<3>,<4>,"},
		"a caller's text":       {logText(slog.LevelInfo, "x level=ERROR \nwarning: y"), ","},
		"the rest of a line":    {writes("name: ", "", "warning: a\nwarning: ", "b\n"), ",<4>,"},
	} {
		var out strings.Builder
		c.write(&journal{out: &out, priority: priorityOf})
		var got string
		for line := range strings.Lines(out.String()) {
			got += line[:strings.LastIndexByte(line, '>')+1] + ","
		}
		if got != c.want {
			t.Errorf("%s: got %q, want the prefixes %q", name, out.String(), c.want)
		}
	}
}

func TestJournalMarksEveryLineOfTheLastError(t *testing.T) {
	var out strings.Builder
	fmt.Fprint(&journal{out: &out, priority: errorPriority}, "tae-client: quorum unavailable\n  n1: unreachable\n")
	if want := "<3>tae-client: quorum unavailable\n<3>  n1: unreachable\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
