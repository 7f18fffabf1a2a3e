package main

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"testing"
)

// The integration tests unpack the archive of their own platform, which is never a zip file.
func TestZip(t *testing.T) {
	a := archive{root: "tae", modified: unknownTime, members: []member{{"bin/tae-client.exe", executable, []byte("program")}}}
	var packed bytes.Buffer
	if err := a.writeZip(&packed); err != nil {
		t.Fatal(err)
	}
	files, err := zip.NewReader(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
	if err != nil {
		t.Fatal(err)
	}
	data, err := fs.ReadFile(files, "tae/bin/tae-client.exe")
	if err != nil || string(data) != "program" {
		t.Fatalf("got %q, %v, want the program", data, err)
	}
	if got := files.File[0]; got.Mode() != executable || !got.Modified.Equal(unknownTime) {
		t.Errorf("got %v of %v, want %v of %v", got.Mode(), got.Modified, executable, unknownTime)
	}
}
