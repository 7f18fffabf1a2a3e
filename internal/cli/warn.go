package cli

import (
	"fmt"
	"io"
)

// Warnf prints one warning to w, which should be standard error: --quiet hides no warning.
func Warnf(w io.Writer, format string, args ...any) {
	fmt.Fprintf(w, "warning: %s\n", fmt.Sprintf(format, args...))
}
