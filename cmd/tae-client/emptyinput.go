package main

import (
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
)

// warnOfEmptyReplacement warns if the object of an empty input has replaced a larger file. A producer
// that fails at once looks just like that. replaced is nil if there was no file.
func warnOfEmptyReplacement(c *cobra.Command, name string, replaced fs.FileInfo) {
	written, err := os.Stat(name)
	if err != nil || replaced == nil || replaced.Size() <= written.Size() {
		return
	}
	cli.Warnf(c.ErrOrStderr(), "the input was empty, and has replaced the %d bytes of %s; if its producer failed, restore that file; "+
		"`tae-client encrypt --help` shows a pipeline that keeps it", replaced.Size(), name)
}
