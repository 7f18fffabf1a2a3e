package progressline

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
)

// Progress is one line, drawn over itself, not before a second has passed, and gone at the
// end.
func TestProgress(t *testing.T) {
	const mib = 1 << 20
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := newProgress(&out, "")
		for i := range int64(9) {
			p.At(10*i*mib, 1000*mib, "")
			time.Sleep(100 * time.Millisecond)
		}
		p.Clear()
		if out.Len() > 0 {
			t.Errorf("drew %q within a second", out.String())
		}
		for i := range int64(40) {
			p.At((90+10*i)*mib, 1000*mib, "")
			time.Sleep(100 * time.Millisecond)
		}
		lines := strings.Split(out.String(), "\r")
		if got := lines[len(lines)-1]; !strings.Contains(got, "48%") || !strings.Contains(got, "480/1000 MiB, 100 MiB/s") || !strings.Contains(got, "[4s:5s]") {
			t.Errorf("drew %q", got)
		}
		if len(lines) > 22 || strings.Contains(out.String(), "\n") {
			t.Errorf("%d lines: %q", len(lines), out.String())
		}
		out.Reset()
		p.Clear()
		p.Clear()
		if out.String() != "\r\x1b[2K" {
			t.Errorf("cleared with %q", out.String())
		}
	})
}

// A line that was cleared is drawn again after what it made room for.
func TestProgressBetweenLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := newProgress(&out, "objects")
		time.Sleep(2 * time.Second)
		for i := range int64(3) {
			p.Clear()
			out.WriteString("moved\n")
			p.At(i+1, 4, "")
		}
		got := strings.Split(out.String(), "moved\n")
		if len(got) != 4 || !strings.Contains(got[3], "3/4") || !strings.HasSuffix(got[2], "\r\x1b[2K") {
			t.Errorf("drew %q", got)
		}
	})
}

// Nothing is drawn where nobody looks.
func TestNoProgress(t *testing.T) {
	var out bytes.Buffer
	c := &cobra.Command{}
	c.SetErr(&out)
	p := New(c, "")
	if p != nil {
		t.Error("progress without a terminal")
	}
	p.At(1, 2, "")
	p.Clear()
}
