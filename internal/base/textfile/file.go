package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/tae/tae/internal/base/longwait"
	"github.com/tae/tae/internal/base/units"
)

// ErrTooLarge is wrapped by the error for an input that exceeds its limit.
var ErrTooLarge = errors.New("too large")

func tooLarge(limit int64) error {
	return fmt.Errorf("%w: the limit is %s", ErrTooLarge, units.FormatSize(limit))
}

// Decode returns a copy of raw as UTF-8 without a BOM, with LF for each CRLF.
func Decode(raw []byte) ([]byte, error) {
	enc, bom := Detect(raw)
	text := raw[bom:]
	if enc != UTF8 {
		var err error
		if text, err = io.ReadAll(NewReader(bytes.NewReader(raw))); err != nil {
			return nil, err
		}
		defer clear(text)
	}
	return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), nil
}

// ReadFile reads a text file of at most limit bytes and converts it as Decode does. Its
// errors name the file.
func ReadFile(name string, limit int64) ([]byte, error) {
	raw, err := ReadFileExact(name, limit)
	if err != nil {
		return nil, err
	}
	defer clear(raw)
	text, err := Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// ReadFileExact returns the unchanged bytes of a file of at most limit bytes. Its errors
// name the file.
func ReadFileExact(name string, limit int64) ([]byte, error) {
	defer longwait.For(name)()
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Size() > limit {
		return nil, fmt.Errorf("%s: %w", name, tooLarge(limit))
	}
	raw, err := ReadExact(f, limit)
	if errors.Is(err, ErrTooLarge) {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return raw, err
}

// ReadExact returns the unchanged bytes of r. It stops with ErrTooLarge one byte past
// limit.
func ReadExact(r io.Reader, limit int64) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(raw)) > limit {
		err = tooLarge(limit)
	}
	if err != nil {
		clear(raw)
		return nil, err
	}
	return raw, nil
}
