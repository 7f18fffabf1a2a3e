package audit

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
)

// maxLine is the limit on a line in bytes. The longest line, that of a rotation of 1,024
// objects, has about 40,000.
const maxLine = 64 << 10

// scan passes each line of a file to visit, without its line end, in constant memory. The
// bytes are valid during the call only.
func scan(name string, visit func(number int, b []byte) error) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	r := bufio.NewReaderSize(f, maxLine)
	for number := 1; ; number++ {
		b, err := r.ReadSlice('\n')
		switch {
		case err == io.EOF && len(b) == 0:
			return nil
		case err == io.EOF || err == bufio.ErrBufferFull:
			return fmt.Errorf("%s: line %d: %w", name, number, errIncomplete)
		case err != nil:
			return err
		}
		if err := visit(number, b[:len(b)-1]); err != nil {
			return err
		}
	}
}

var errIncomplete = errors.New("is truncated or too long (the limit is 64 KiB)")
