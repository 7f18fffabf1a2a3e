// Package progressline draws the progress of a long command. It is apart from package cli so that
// only tae-client links the library that draws the bar.
package progressline

import (
	"io"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
)

// Nothing is drawn in the first second: most work is done before.
const progressAfter, progressEvery = time.Second, 200 * time.Millisecond

// A Progress says on one line how far long work has got, how quickly it goes and how long
// the rest will take. The line is gone at the end. A nil Progress says nothing. It is safe
// for concurrent use.
type Progress struct {
	mu      sync.Mutex
	out     io.Writer
	options []progressbar.Option
	bar     *progressbar.ProgressBar // from the first report on
	what    string
	begun   time.Time
	shown   time.Time // when the line was drawn that is there; zero if none is
}

// New returns a Progress on standard error, or nil if that is no terminal or --quiet
// is set. It counts bytes where unit is "".
func New(c *cobra.Command, unit string) *Progress {
	if cli.Quiet(c) || !cli.IsTerminal(c.ErrOrStderr()) {
		return nil
	}
	return newProgress(c.ErrOrStderr(), unit)
}

func newProgress(out io.Writer, unit string) *Progress {
	p := &Progress{out: out, begun: time.Now(), options: []progressbar.Option{
		progressbar.OptionSetWidth(24),
		progressbar.OptionShowCount(),
		progressbar.OptionUseANSICodes(true),
		progressbar.OptionEnableColorCodes(false), // so that NO_COLOR holds by itself
	}}
	if unit == "" {
		p.options = append(p.options, progressbar.OptionShowBytes(true), progressbar.OptionUseIECUnits(true))
	} else {
		p.options = append(p.options, progressbar.OptionShowIts(), progressbar.OptionSetItsString(unit))
	}
	return p
}

// line is what the bar draws on. It keeps still in the first second. Callers hold mu.
type line struct{ *Progress }

func (l line) Write(b []byte) (int, error) {
	if now := time.Now(); now.Sub(l.begun) >= progressAfter {
		l.shown = now
		return l.out.Write(b)
	}
	return len(b), nil
}

// At says that done of total is done. what, if any, describes it.
func (p *Progress) At(done, total int64, what string) {
	if p == nil || total <= 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bar == nil {
		p.bar = progressbar.NewOptions64(total, append(p.options, progressbar.OptionSetWriter(line{p}))...)
		p.bar.StartWithoutRender()
	}
	if time.Since(p.shown) < progressEvery {
		return
	}
	if total != p.bar.GetMax64() {
		p.bar.ChangeMax64(total)
	}
	if what != p.what {
		p.what = what
		p.bar.Describe(what)
	}
	_ = p.bar.Set64(min(done, total)) // an error is a screen's that is gone
}

// Clear takes the line away, to make room for another or at the end.
func (p *Progress) Clear() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.shown.IsZero() {
		_, _ = io.WriteString(p.out, "\r\x1b[2K")
		p.shown = time.Time{}
	}
}
