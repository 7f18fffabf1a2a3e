//go:build !unix

package audit

import "os"

// hasOneName cannot tell here, so no file is emptied.
func hasOneName(os.FileInfo) bool { return false }
