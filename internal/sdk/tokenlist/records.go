// Package tokenlist reads and writes what an owner and a storage party exchange: header lists
// and token lists (docs/spec/token-lists.md). Readers and writers work in constant memory, and are
// not safe for concurrent use.
package tokenlist

import (
	"bufio"
	"bytes"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/protocol"
)

// ErrList reports a list that is damaged, incomplete, expired, beyond a limit or of another kind.
var ErrList = errors.New("invalid list")

const (
	headersMagic = "TAEI"
	tokensMagic  = "TAEL"
	version      = 1

	labelChecksum = "tae/v1/list-checksum"
	checksumSize  = 16

	maxPayload = 1 << 20 // bytes; larger than any header or token
	maxRecords = 1 << 30

	bufferSize = 64 << 10
)

// A recordType is the first byte of a record.
type recordType uint8

const (
	recordStart recordType = iota + 1
	recordEnd
	recordObject // a header, or a token
	recordProblem
	recordNote
	recordFree
)

// A kind is one of the two lists.
type kind struct {
	magic, name string
	command     string // that writes it
}

var (
	headerList = kind{headersMagic, "header list", "tae-client token headers"}
	tokenList  = kind{tokensMagic, "token list", "tae-client token issue"}
)

func (k kind) preamble() []byte { return append([]byte(k.magic), version) }

func (k kind) errorf(format string, args ...any) error {
	return fmt.Errorf("%w: the %s %s", ErrList, k.name, fmt.Sprintf(format, args...))
}

// A chain is the state that the writer and the reader of a list both keep. Each checksum covers
// the one before, so a record that is dropped, repeated or moved shows like a damaged one.
type chain struct {
	kind
	last             [checksumSize]byte
	records, objects uint64
}

func (c *chain) checksum(t recordType, payload []byte) [checksumSize]byte {
	sum := labelhash.New(labelChecksum).Fixed(c.preamble()).Fixed(c.last[:]).Byte(byte(t)).Var(payload).Sum()
	return [checksumSize]byte(sum[:])
}

func (c *chain) add(t recordType, checksum [checksumSize]byte) {
	c.last = checksum
	c.records++
	if t == recordObject {
		c.objects++
	}
}

// counts returns the payload of the final record.
func (c *chain) counts() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, c.records), c.objects)
}

// admit checks the limits of the next record.
func (c *chain) admit(size int64) error {
	switch {
	case size > maxPayload:
		return c.errorf("is damaged or oversized: record %d has %d bytes, and the limit is %d", c.records+1, size, maxPayload)
	case c.records == maxRecords:
		return c.errorf("has more than %d records; divide the location", maxRecords)
	}
	return nil
}

// A recordWriter writes nothing after its first error, so that the list stays incomplete.
type recordWriter struct {
	chain
	dst *bufio.Writer
	err error
}

func newRecordWriter(dst io.Writer, k kind, start []byte) recordWriter {
	w := recordWriter{chain: chain{kind: k}, dst: bufio.NewWriterSize(dst, bufferSize)}
	_, w.err = w.dst.Write(k.preamble())
	w.write(recordStart, start)
	return w
}

func (w *recordWriter) write(t recordType, payload []byte) {
	w.fail(w.admit(int64(len(payload))))
	if w.err != nil {
		return
	}
	checksum := w.checksum(t, payload)
	w.add(t, checksum)
	record := append(w.dst.AvailableBuffer(), byte(t))
	record = binary.BigEndian.AppendUint32(record, uint32(len(payload)))
	record = append(record, payload...)
	record = append(record, checksum[:]...)
	_, w.err = w.dst.Write(record)
}

func (w *recordWriter) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

// Err returns the first error in writing the list.
func (w *recordWriter) Err() error { return w.err }

// Finish ends the list, given the error of the work that has filled it. Only a list without any
// error gets its final record. It returns the first error.
func (w *recordWriter) Finish(err error) error {
	w.fail(err)
	w.write(recordEnd, w.counts())
	w.fail(w.dst.Flush())
	return w.err
}

// A recordReader returns records only after their checksum has verified.
type recordReader struct {
	chain
	src *bufio.Reader
	buf []byte
}

// newRecordReader also returns the payload of the first record.
func newRecordReader(src io.Reader, k kind) (*recordReader, []byte, error) {
	r := &recordReader{chain: chain{kind: k}, src: bufio.NewReaderSize(&ctxio.Unbroken{Src: src}, bufferSize)}
	preamble := make([]byte, len(k.preamble()))
	n, err := io.ReadFull(r.src, preamble)
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
		return nil, nil, err
	}
	if err := k.checkPreamble(preamble[:n]); err != nil {
		return nil, nil, err
	}
	t, start, err := r.read()
	if err != nil {
		return nil, nil, err
	}
	if t != recordStart {
		return nil, nil, r.malformed()
	}
	return r, start, nil
}

func (k kind) checkPreamble(b []byte) error {
	starts := func(prefix string) bool { return bytes.HasPrefix(b, []byte(prefix)) }
	var found string
	switch {
	case len(b) == 0:
		return k.errorf("is empty; see whether `%s` failed", k.command)
	case bytes.HasPrefix(k.preamble(), b): // a truncated one fails at its first record
		return nil
	case starts(k.magic):
		return k.errorf("has version %d, and this program reads version %d; upgrade it", b[len(k.magic)], version)
	case starts(headerList.magic):
		found = "a header list"
	case starts(tokenList.magic):
		found = "a token list"
	case starts("TAET"):
		found = "a single token, which `tae-client rotate apply` takes"
	case starts(protocol.Magic[:4]):
		found = "an encrypted object"
	case starts("\xff\xfe"), starts("\xfe\xff"), starts("\xef\xbb\xbf"):
		found = "text, as some shells make of a redirection; write the list with -o"
	default:
		found = fmt.Sprintf("data that begins with %q", b)
	}
	return fmt.Errorf("%w: expected the %s of `%s`, but got %s", ErrList, k.name, k.command, found)
}

// next returns the next record between the first and the final one, or io.EOF if the list is
// complete. The payload is valid until the next call.
func (r *recordReader) next() (recordType, []byte, error) {
	counts := r.counts()
	t, payload, err := r.read()
	if err != nil || t != recordEnd {
		return t, payload, err
	}
	if !bytes.Equal(payload, counts) {
		return 0, nil, r.malformed()
	}
	if _, err := r.src.ReadByte(); err != nil {
		return 0, nil, err
	}
	return 0, nil, r.errorf("is followed by other data; give one list at a time")
}

func (r *recordReader) read() (recordType, []byte, error) {
	var head [5]byte
	if err := r.fill(head[:]); err != nil {
		return 0, nil, err
	}
	t := recordType(head[0])
	size := binary.BigEndian.Uint32(head[1:])
	if err := r.admit(int64(size)); err != nil {
		return 0, nil, err
	}
	r.buf = slices.Grow(r.buf[:0], int(size)+checksumSize)[:size+checksumSize]
	if err := r.fill(r.buf); err != nil {
		return 0, nil, err
	}
	payload := r.buf[:size]
	checksum := r.checksum(t, payload)
	if subtle.ConstantTimeCompare(checksum[:], r.buf[size:]) != 1 {
		return 0, nil, r.errorf("is damaged from record %d on; transfer it again, as binary data and without a terminal", r.records+1)
	}
	r.add(t, checksum)
	return t, payload, nil
}

func (r *recordReader) fill(b []byte) error {
	_, err := io.ReadFull(r.src, b)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return r.errorf("is incomplete: it ends after %d records, without the final one; see whether `%s` or the transfer failed", r.records, r.command)
	}
	return err
}

// malformed is the error for the last record, which has a valid checksum but not a valid form.
func (r *recordReader) malformed() error {
	return r.errorf("has a malformed record, number %d; make it again with `%s`", r.records, r.command)
}
