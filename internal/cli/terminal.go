package cli

import (
	"io"
	"os"

	"golang.org/x/term"
)

// IsTerminal reports whether w is a screen that somebody may look at.
func IsTerminal(w io.Writer) bool {
	if masking, ok := w.(*maskingWriter); ok {
		w = masking.dst
	}
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// IsPipe reports whether w is a pipe or a socket, and so keeps nothing that is written to it.
func IsPipe(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0
}
