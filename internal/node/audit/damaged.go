package audit

import (
	"bufio"
	"bytes"
	"io"
	"path/filepath"
	"strings"
)

// damagedSuffix ends the name of the file to which a node moves the end of its log after a power cut.
const damagedSuffix = ".damaged"

func isDamagedEnd(name string) bool {
	base := strings.TrimSuffix(filepath.Base(name), gzipSuffix)
	return strings.HasPrefix(base, prefix) && strings.HasSuffix(base, damagedSuffix)
}

// scanEntries is scan for a search. In a damaged end it goes on past zeros, since the entries
// after them say what the node did.
func scanEntries(name string, visit func(number int, b []byte) error) error {
	if !isDamagedEnd(name) {
		return scan(name, visit)
	}
	r, err := openLines(name)
	if err != nil {
		return err
	}
	defer r.close()
	var line []byte
	for number := 1; ; {
		b, err := r.text.ReadSlice('\n')
		line = append(line, b...)
		line = line[bytes.LastIndexByte(line, 0)+1:]
		switch {
		case err == bufio.ErrBufferFull:
			line = line[max(0, len(line)-maxLine):]
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		default:
			if err := visit(number, line); err != nil {
				return err
			}
			line = line[:0]
			number++
		}
	}
}
