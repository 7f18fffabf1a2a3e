package audit

import (
	"bytes"
	"hash/crc32"
	"io"
	"os"
	"strings"
)

const (
	pageSize = 4096
	// A spool has one partition for so many bytes of logs, and at least minPartitions.
	bytesPerPartition = 16 << 20
	minPartitions     = 256
)

// A spool partitions entries by their request, so that all nodes' entries for one request can be
// compared without the others in memory, whatever their times. Full pages go to an unlinked
// temporary file. If that fails they stay in memory, and the result is the same.
type spool struct {
	partitions []partition
	file       *os.File
	pages      int64
	unwritable bool
}

// A partition is a sequence of lines: the pages in the file, followed by rest.
type partition struct {
	pages []int64
	rest  []byte
}

func newSpool(files []string) *spool {
	var size int64
	for _, name := range files {
		if info, err := os.Stat(name); err == nil { // reading reports the error
			size += unpackedSize(name, info.Size())
		}
	}
	s := &spool{partitions: make([]partition, max(minPartitions, size/bytesPerPartition))}
	var err error
	if s.file, err = os.CreateTemp("", "tae-audit-*"); err == nil {
		err = os.Remove(s.file.Name())
	}
	s.unwritable = err != nil
	return s
}

// unpackedSize estimates the bytes of a file's lines. Their hashes do not compress.
func unpackedSize(name string, size int64) int64 {
	const ratio = 6
	if strings.HasSuffix(name, gzipSuffix) {
		return ratio * size
	}
	return size
}

func (s *spool) close() {
	if s.file != nil {
		s.file.Close()
	}
}

// add keeps the fields of an entry that are compared.
func (s *spool) add(l *Line) {
	kept := Line{Seq: l.Seq, Time: l.Time, Node: l.Node, Op: l.Op, Client: l.Client, Keyset: l.Keyset,
		Epoch: l.Epoch, Quorum: l.Quorum, Items: l.Items, Request: l.Request}
	if l.Detail == probeDetail || l.leftOut() > 0 {
		kept.Kind, kept.Detail = l.Kind, l.Detail
	}
	p := &s.partitions[crc32.ChecksumIEEE([]byte(l.Request))%uint32(len(s.partitions))]
	p.rest = append(kept.appendJSON(p.rest), '\n')
	for len(p.rest) >= pageSize && !s.unwritable {
		if _, err := s.file.Write(p.rest[:pageSize]); err != nil {
			s.unwritable = true
			return
		}
		p.pages = append(p.pages, s.pages)
		p.rest = append(p.rest[:0], p.rest[pageSize:]...)
		s.pages++
	}
}

// open returns the lines of a partition, in the order in which they were added.
func (s *spool) open(p partition) io.Reader {
	var parts []io.Reader
	for _, page := range p.pages {
		parts = append(parts, io.NewSectionReader(s.file, page*pageSize, pageSize))
	}
	return io.MultiReader(append(parts, bytes.NewReader(p.rest))...)
}
