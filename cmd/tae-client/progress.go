package main

import (
	"context"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli"
)

// showProgress shows how much of a file was read, until stop is called. It shows nothing
// if the output goes to the screen too. It watches the position in the file, so it does
// not slow down reading.
func showProgress(c *cobra.Command, in *os.File, output string) (stop func()) {
	p := cli.NewProgress(c, "")
	info, err := in.Stat()
	toScreen := (output == "" || output == "-") && cli.IsTerminal(c.OutOrStdout())
	if p == nil || err != nil || !info.Mode().IsRegular() || toScreen {
		return func() {}
	}
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		defer p.Clear()
		ticker := time.NewTicker(200 * time.Millisecond)
		defer ticker.Stop()
		for {
			select {
			case <-end:
				return
			case <-ticker.C:
				if at, err := in.Seek(0, io.SeekCurrent); err == nil {
					p.At(at, info.Size(), "")
				}
			}
		}
	}()
	return func() { close(end); <-ended }
}

// rotateProgress shows how many objects of a store a rotation has processed.
type rotateProgress struct {
	*cli.Progress
	store       client.Store // nil to show no total
	done, total atomic.Int64 // total is 0 until it is known
}

// at records that one more object is done. Meanwhile it counts all objects, beginning
// with the first one that is reported: a cursor may have skipped those before it.
func (p *rotateProgress) at(ctx context.Context, name string) {
	if p.Progress == nil {
		return
	}
	if p.done.Add(1) == 1 && p.store != nil {
		go func() {
			n := int64(1)
			if p.store.List(ctx, name, func(string) bool { n++; return ctx.Err() == nil }) == nil {
				p.total.Store(n)
			}
		}()
	}
	p.At(p.done.Load(), p.total.Load(), "")
}
