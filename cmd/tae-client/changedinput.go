package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
)

// watchForChange returns a function that warns if a regular file was written to meanwhile. It examines the
// open file, which neither a rename nor "encrypt -o f f" changes.
func watchForChange(c *cobra.Command, in *os.File) (warn func()) {
	before, err := in.Stat()
	if err != nil || !before.Mode().IsRegular() {
		return func() {}
	}
	return func() {
		now, err := in.Stat()
		if err == nil && (now.Size() != before.Size() || !now.ModTime().Equal(before.ModTime())) {
			cli.Warnf(c.ErrOrStderr(), "%s changed while it was read (%d bytes before, %d now), so the output may be incomplete or mix two versions; "+
				"encrypt it again when nothing writes to it", in.Name(), before.Size(), now.Size())
		}
	}
}
