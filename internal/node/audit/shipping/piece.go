package shipping

import (
	"bufio"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"

	"github.com/tae/tae/internal/crypto/labelhash"
)

const labelPiece = "tae/v1/audit/piece"

// A piece is a run of lines that becomes one object. It waits in a temporary directory.
type piece struct {
	dir    string
	file   *os.File
	buffer *bufio.Writer
	packer *gzip.Writer
	sum    hash.Hash
	first  uint64
	bytes  int64 // before compression
	lines  int
}

func newPiece(first uint64) (*piece, error) {
	dir, err := os.MkdirTemp("", "tae-audit-ship-*")
	if err != nil {
		return nil, err
	}
	p := &piece{dir: dir, first: first, sum: newSum()}
	if p.file, err = os.Create(filepath.Join(dir, "piece")); err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	p.buffer = bufio.NewWriter(io.MultiWriter(p.file, p.sum))
	p.packer = gzip.NewWriter(p.buffer)
	return p, nil
}

func newSum() hash.Hash {
	sum := sha256.New()
	sum.Write(labelhash.Prefix(nil, labelPiece))
	return sum
}

func (p *piece) add(line []byte) error {
	p.bytes += int64(len(line))
	p.lines++
	_, err := p.packer.Write(line)
	return err
}

// finish gives the file its path on the remote. The name depends on the content, so that a repeated
// upload finds the same object, and other lines can never take its place.
func (p *piece) finish(folder string, last uint64) (name string, err error) {
	if err := errors.Join(p.packer.Close(), p.buffer.Flush(), p.file.Close(), os.Mkdir(filepath.Join(p.dir, folder), 0o700)); err != nil {
		return "", err
	}
	name = folder + "/" + objectName(p.first, last, p.sum.Sum(nil))
	return name, os.Rename(p.file.Name(), filepath.Join(p.dir, name))
}

func objectName(first, last uint64, sum []byte) string {
	return fmt.Sprintf("audit-%012d-%012d-%x.jsonl.gz", first, last, sum[:8])
}

func (p *piece) discard() {
	p.file.Close()
	os.RemoveAll(p.dir)
}
