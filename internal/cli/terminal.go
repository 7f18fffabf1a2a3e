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
