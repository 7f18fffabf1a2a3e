package cli

import (
	"bytes"
	"io"
	"os"
	"sync/atomic"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/base/osutil"
)

// The journal takes a line's priority from these prefixes, and removes them; see sd-daemon(3).
const (
	journalError   = "<3>"
	journalWarning = "<4>"
)

// Stderr returns standard error. If that is systemd's journal, warnings and errors get their priority.
func Stderr() io.Writer { return stderrFor(priorityOf) }

func stderrFor(priority func(line []byte) string) io.Writer {
	if osutil.IsJournal(os.Stderr) {
		return &journal{out: os.Stderr, priority: priority}
	}
	return os.Stderr
}

// A journal puts the prefix of its priority before each line. It is safe for concurrent use.
type journal struct {
	out      io.Writer
	priority func(line []byte) string
	midLine  atomic.Bool // the last write has not ended its line, so a prefix would stay in the message
}

func (j *journal) Write(text []byte) (int, error) {
	if len(text) == 0 {
		return 0, nil
	}
	midLine := j.midLine.Swap(text[len(text)-1] != '\n')

	marked := make([]byte, 0, len(text)+len(journalError))
	for line := range bytes.Lines(text) {
		if !midLine {
			marked = append(marked, j.priority(line)...)
		}
		marked = append(marked, line...)
		midLine = false
	}

	if _, err := j.out.Write(marked); err != nil {
		return 0, err
	}
	return len(text), nil
}

// linePriorities has the starts of lines from Warnf, from the node's log, and after their time, from slog.
var linePriorities = []struct{ start, priority string }{
	{"warning: ", journalWarning},
	{`{"level":"warn"`, journalWarning},
	{`{"level":"error"`, journalError},
	{"level=WARN ", journalWarning},
	{"level=ERROR ", journalError},
	{"WARN ", journalWarning},
}

// defaultTime begins a line of slog.Default, to which the SDK warns.
var defaultTime = lazyregexp.New(`^\d{4}/\d\d/\d\d \d\d:\d\d:\d\d `)

// priorityOf returns the prefix for a line, or "". It reads only the start, since the rest may be a caller's text.
func priorityOf(line []byte) string {
	if bytes.HasPrefix(line, []byte("time=")) {
		_, line, _ = bytes.Cut(line, []byte(" "))
	} else {
		line = line[len(defaultTime().Find(line)):]
	}
	for _, p := range linePriorities {
		if bytes.HasPrefix(line, []byte(p.start)) {
			return p.priority
		}
	}
	return ""
}

// errorPriority is for the error that ends a command, which may have several lines.
func errorPriority([]byte) string { return journalError }
