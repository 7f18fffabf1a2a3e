package main

import (
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
)

// watchForEmpty returns a reader for the same input, and a function that tells afterwards whether
// the input was empty. A regular file is returned as it is, since encrypt may read it twice.
func watchForEmpty(in io.Reader) (_ io.Reader, wasEmpty func() bool) {
	if f, ok := in.(*os.File); ok {
		return f, func() bool {
			info, err := f.Stat()
			return err == nil && info.Size() == 0
		}
	}
	watched := &watchedReader{Reader: in}
	return watched, func() bool { return !watched.hadData }
}

type watchedReader struct {
	io.Reader
	hadData bool
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.hadData = r.hadData || n > 0
	return n, err
}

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
