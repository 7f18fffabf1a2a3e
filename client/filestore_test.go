package client_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// As in "pg_dump | tae-client encrypt >FILE", whose writer may pause for any time.
func TestRotateLeavesFileToItsWriter(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reveals writers")
	}
	d, dir := newDirect(t, protocol.SuiteTAE1, 3, 2), t.TempDir()
	object, path := d.outdated(), filepath.Join(dir, "a")
	write(t, object[:len(object)-1], path)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	mustRotate(t, d.client(), client.NewDirectory(dir), client.RotateOptions{}, "a failed 1>2")
	if _, err := f.Write(object[len(object)-1:]); errors.Join(err, f.Close()) != nil {
		t.Fatal("cannot finish the file")
	}
	mustRotate(t, d.client(), client.NewDirectory(dir), client.RotateOptions{}, "a moved 1>2")
	d.destroy(1)
	if object, err = os.ReadFile(path); err == nil {
		_, err = d.client().Decrypt(t.Context(), object, nil)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestLinkToMissingDiskIsNotExamined(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	for target, want := range map[string]bool{filepath.Join(t.TempDir(), "2024"): true, "../disk/2024": true, "user@host.42": false} {
		dir, got := t.TempDir(), !want
		if err := os.Symlink(target, filepath.Join(dir, "link")); err != nil {
			t.Fatal(err)
		}
		mustRotate(t, d.client(), client.NewDirectory(dir), client.RotateOptions{Ignored: func(_ string, why *client.SkipError) { got = why.AtRisk }})
		if got != want {
			t.Errorf("%s: at risk is %v", target, got)
		}
	}
}
