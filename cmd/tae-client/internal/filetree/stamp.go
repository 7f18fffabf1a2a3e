//go:build linux || darwin

package filetree

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// An output's stamp records the state of the input from which it was made. Its own modification
// time cannot, because a rotation renews that. A rotation preserves extended attributes.
const (
	stampAttribute = "user.tae.input"
	maxStampBytes  = 128
)

// stampOf returns the stamp for an output of the file, or "" if the file cannot be examined: a
// format version, the size, and the times of modification and of change in nanoseconds.
func stampOf(input string) string {
	var st unix.Stat_t
	if err := unix.Stat(input, &st); err != nil {
		return ""
	}
	return fmt.Sprintf("1 %d %d %d", st.Size, st.Mtim.Nano(), st.Ctim.Nano())
}

// readStamp returns "" if the output has no stamp.
func readStamp(output string) string {
	stamp := make([]byte, maxStampBytes)
	n, err := unix.Lgetxattr(output, stampAttribute, stamp)
	if err != nil {
		return ""
	}
	return string(stamp[:n])
}

// writeStamp may fail, since many file systems have no attributes. A new output is then judged
// by its modification time, and a replaced one keeps a stamp that does not match.
func writeStamp(output, stamp string) {
	_ = unix.Lsetxattr(output, stampAttribute, []byte(stamp), 0)
}

// RemoveStamp is for a file that got new content outside a Job. It would otherwise keep the
// record of an input from which it was not made.
func RemoveStamp(file string) {
	_ = unix.Removexattr(file, stampAttribute) // most files have none
}
