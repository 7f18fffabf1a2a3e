package scalarprod

import (
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/crypto/labelhash"
)

const (
	requestMagic  = "TAEQ"
	responseMagic = "TAEA"
	stateMagic    = "TAEX"
	version       = 1
	signedVersion = 2 // of requests and states only
	checksumLabel = "tae/v1/dot/checksum"
)

var formatNames = map[string]string{requestMagic: "request", responseMagic: "response", stateMagic: "state"}

// checksum ends every file. That of a request also identifies it.
type checksum = [labelhash.Size]byte

// An encoder writes a file and remembers the first error.
type encoder struct {
	w    io.Writer
	hash labelhash.Hash
	err  error
}

func newEncoder(w io.Writer, magic string, version byte) *encoder {
	e := &encoder{w: w, hash: labelhash.New(checksumLabel)}
	e.write([]byte(magic), []byte{version})
	return e
}

func (e *encoder) write(fields ...[]byte) {
	for _, field := range fields {
		if e.err == nil {
			e.hash.Fixed(field)
			_, e.err = e.w.Write(field)
		}
	}
}

func (p params) version() byte {
	if p.signed() {
		return signedVersion
	}
	return version
}

func (e *encoder) params(p params) {
	length, maxEntry := p.entries()
	e.write(binary.BigEndian.AppendUint32(nil, uint32(length)), binary.BigEndian.AppendUint16(nil, maxEntry))
	if p.signed() {
		e.write(binary.BigEndian.AppendUint16(nil, p.entryScale))
	}
}

func (e *encoder) finish() error {
	sum := e.hash.Sum()
	e.write(sum[:])
	return e.err
}

// A decoder reads a file and remembers the first error. Nothing that it read may be
// trusted before finish.
type decoder struct {
	r      io.Reader
	name   string
	signed bool
	hash   labelhash.Hash
	err    error
}

func newDecoder(r io.Reader, magic string) *decoder {
	d := &decoder{r: &ctxio.Unbroken{Src: r}, name: formatNames[magic], hash: labelhash.New(checksumLabel)}
	head := d.read(make([]byte, len(magic)+1))
	switch found := formatNames[string(head[:len(magic)])]; {
	case found == "":
		d.fail("not a " + d.name + "; check the order of the arguments, and transfer the file as binary")
	case found != d.name:
		d.fail("this is a " + found + ", not a " + d.name)
	case head[len(magic)] == signedVersion && magic != responseMagic:
		d.signed = true
	case head[len(magic)] != version:
		d.fail(fmt.Sprintf("the %s has version %d; upgrade this program", d.name, head[len(magic)]))
	}
	return d
}

func (d *decoder) fail(reason string) {
	if d.err == nil {
		d.err = fmt.Errorf("%w: %s", ErrFormat, reason)
	}
}

func (d *decoder) damaged() { d.fail("the " + d.name + " is damaged; copy it again") }

func (d *decoder) read(b []byte) []byte {
	if d.err != nil {
		return b
	}
	if _, err := io.ReadFull(d.r, b); err == io.EOF || err == io.ErrUnexpectedEOF {
		d.fail("the " + d.name + " is truncated; copy it again")
	} else {
		d.err = err
	}
	d.hash.Fixed(b)
	return b
}

func (d *decoder) params() params {
	b := d.read(make([]byte, 6))
	length := int(binary.BigEndian.Uint32(b))
	maxEntry := binary.BigEndian.Uint16(b[4:])
	var p params
	var err error
	if d.signed {
		scale := binary.BigEndian.Uint16(d.read(make([]byte, 2)))
		p, err = chooseSignedParams(length, maxEntry, scale)
	} else {
		p, err = chooseParams(length, maxEntry)
	}
	if err != nil {
		d.damaged()
	}
	return p
}

func (d *decoder) finish() error {
	want := d.hash.Sum()
	if subtle.ConstantTimeCompare(d.read(make([]byte, len(want))), want[:]) != 1 {
		d.damaged()
	}
	if d.err != nil {
		return d.err
	}
	if _, err := io.ReadFull(d.r, make([]byte, 1)); err == nil {
		d.fail("data follows the end of the " + d.name)
	} else if err != io.EOF {
		return err
	}
	return d.err
}
