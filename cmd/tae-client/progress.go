package main

import (
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/progressline"
)

// showProgress shows how much of a file was read, until stop is called. It shows nothing
// if the output goes to the screen too. It watches the position in the file, so it does
// not slow down reading.
func showProgress(c *cobra.Command, in *os.File, output string) (stop func()) {
	p := progressline.New(c, "")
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
