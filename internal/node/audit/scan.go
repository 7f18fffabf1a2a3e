package audit

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/tae/tae/internal/base/longwait"
)

// maxLine is the limit on a line in bytes. The longest line, that of a rotation of 1,024
// objects, has about 40,000.
const maxLine = 64 << 10

var errIncomplete = errors.New("is truncated or too long (the limit is 64 KiB)")

var gzipSignature = []byte{0x1f, 0x8b}

// A lineReader reads a plain or gzipped file in constant memory.
type lineReader struct {
	file   *os.File
	text   *bufio.Reader
	number int // of the last line that next returned
}

func openLines(name string) (*lineReader, error) {
	defer longwait.For(name)()
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	r := &lineReader{file: f, text: bufio.NewReaderSize(f, maxLine)}
	if start, _ := r.text.Peek(len(gzipSignature)); bytes.Equal(start, gzipSignature) { // next meets an error again
		unpacked, err := gzip.NewReader(r.text)
		if err != nil {
			f.Close()
			return nil, fmt.Errorf("%s: damaged gzip data: %w", name, err)
		}
		r.text = bufio.NewReaderSize(unpacked, maxLine)
	}
	return r, nil
}

// next returns a line without its line end, or io.EOF. The bytes are valid until the next call.
func (r *lineReader) next() ([]byte, error) {
	b, err := r.text.ReadSlice('\n')
	switch {
	case err == nil:
		// A copy may have passed through a Windows program. No node writes these bytes there.
		if r.number++; r.number == 1 {
			b = bytes.TrimPrefix(b, []byte("\ufeff"))
		}
		return bytes.TrimSuffix(b[:len(b)-1], []byte("\r")), nil
	case err == io.EOF && len(b) == 0, unreadable(err):
		return nil, err
	case err == io.EOF || err == bufio.ErrBufferFull:
		return nil, fmt.Errorf("%s: line %d: %w", r.file.Name(), r.number+1, errIncomplete)
	}
	return nil, fmt.Errorf("%s: line %d: damaged gzip data: %w", r.file.Name(), r.number+1, err)
}

func (r *lineReader) close() { r.file.Close() }

// unreadable tells a failure of the system from damage to a file's content.
func unreadable(err error) bool {
	var failure *fs.PathError
	return errors.As(err, &failure)
}

// scan passes each line of a file to visit. The bytes are valid during the call only.
func scan(name string, visit func(number int, b []byte) error) error {
	r, err := openLines(name)
	if err != nil {
		return err
	}
	defer r.close()
	for {
		b, err := r.next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = visit(r.number, b)
		}
		if err != nil {
			return err
		}
	}
}
