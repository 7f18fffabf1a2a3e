package osutil

import (
	"errors"
	"io/fs"
	"os"
	"testing"
)

// One pipe stands for two of Windows, since os.SameFile is true for both.
func TestSameFile(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	pipe, pipeErr := r.Stat()
	device, deviceErr := os.Stat(os.DevNull)
	file, fileErr := os.Stat("samefile.go")
	if err := errors.Join(pipeErr, deviceErr, fileErr); err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		a, b               fs.FileInfo
		onLinux, onWindows bool
	}{
		"pipe":      {a: pipe, b: pipe, onLinux: true},
		"device":    {a: device, b: device, onLinux: true},
		"file":      {a: file, b: file, onLinux: true, onWindows: true},
		"different": {a: file, b: pipe},
		"missing":   {},
	} {
		for system, want := range map[string]bool{"linux": c.onLinux, "windows": c.onWindows} {
			if got := sameFileOn(system, c.a, c.b); got != want {
				t.Errorf("%s on %s: got %v, want %v", name, system, got, want)
			}
		}
	}
}
