package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"time"

	"github.com/tae/tae/internal/base/atomicfile"
)

// An archive has its members in one directory, root, and all with the same time.
type archive struct {
	root     string
	modified time.Time
	members  []member
}

func writeFile(name string, write func(io.Writer) error) error {
	return atomicfile.Write(name, atomicfile.Options{Public: true}, func(f *atomicfile.File) error { return write(f) })
}

func (a archive) writeTarGzip(w io.Writer) error {
	compressed := gzip.NewWriter(w)
	files := tar.NewWriter(compressed)
	for _, m := range a.members {
		header := &tar.Header{Name: a.root + "/" + m.name, Mode: int64(m.mode), Size: int64(len(m.data)), ModTime: a.modified}
		if err := files.WriteHeader(header); err != nil {
			return err
		}
		if _, err := files.Write(m.data); err != nil {
			return err
		}
	}
	return errors.Join(files.Close(), compressed.Close())
}

func (a archive) writeZip(w io.Writer) error {
	files := zip.NewWriter(w)
	for _, m := range a.members {
		header := &zip.FileHeader{Name: a.root + "/" + m.name, Method: zip.Deflate, Modified: a.modified}
		header.SetMode(m.mode)
		file, err := files.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := file.Write(m.data); err != nil {
			return err
		}
	}
	return files.Close()
}
