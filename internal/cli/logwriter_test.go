package cli

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestLogWriterStalledReader(t *testing.T) {
	r, out := io.Pipe()
	w := NewLogWriter(out)
	const lines = 3 * logBuffer / 1024
	line := strings.Repeat("x", 1023) + "\n"
	for range lines {
		fmt.Fprint(w, line)
	}
	go func() {
		w.Close()
		<-w.done
		out.Close()
	}()
	got, _ := io.ReadAll(r)
	written, dropped := bytes.Count(got, []byte(line)), int(w.Dropped())
	if dropped == 0 || written+dropped != lines {
		t.Errorf("%d lines written and %d dropped, of %d", written, dropped, lines)
	}
	if !bytes.Contains(got, fmt.Appendf(nil, "count=%d\n", dropped)) {
		t.Error("the log does not report the dropped lines")
	}
}

func TestLogWriterClosedReader(t *testing.T) {
	r, out := io.Pipe()
	r.Close()
	w := NewLogWriter(out)
	fmt.Fprint(w, "one\ntwo\n")
	w.Close()
	<-w.done
	if w.Dropped() != 2 {
		t.Errorf("%d lines dropped, want 2", w.Dropped())
	}
}
