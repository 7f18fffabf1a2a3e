package audit

import (
	"bytes"
	"os"
)

// backwardBlock is the memory of a backwardReader. It exceeds maxLine.
const backwardBlock = 256 << 10

// A backwardReader reads the lines of a file that precede an offset, the last first.
type backwardReader struct {
	file   *os.File
	end    int64  // of what is left to return
	text   []byte // the bytes before end that are in buffer
	buffer []byte
}

// previous returns a line with its line end, valid until the next call. A line that is being written has no
// line end, nor have the earlier pieces of one that exceeds the buffer. It needs r.end > 0.
func (r *backwardReader) previous() ([]byte, error) {
	start := lastLineStart(r.text)
	if start == 0 && int64(len(r.text)) < r.end { // the line may begin before text
		r.text = r.buffer[:min(r.end, int64(len(r.buffer)))]
		if _, err := r.file.ReadAt(r.text, r.end-int64(len(r.text))); err != nil {
			return nil, err
		}
		start = lastLineStart(r.text)
	}
	line := r.text[start:]
	r.text = r.text[:start]
	r.end -= int64(len(line))
	return line, nil
}

func lastLineStart(text []byte) int {
	return bytes.LastIndexByte(bytes.TrimSuffix(text, []byte("\n")), '\n') + 1
}
