//go:build integration && linux

package volume

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

const (
	// killVar makes the test program resize a volume, and die before a step: "STEP PATH".
	killVar = "TEST_TAE_KILL_RESIZE"

	smallFileSystem, largeFileSystem = 4 << 20, 7 << 20
)

// A doomedFile kills the process before one of the calls that change it, or halfway through a write.
type doomedFile struct {
	*file
	steps int // that are left
}

func (d *doomedFile) step() {
	if d.steps--; d.steps < 0 {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
}

func (d *doomedFile) WriteAt(p []byte, offset int64) (int, error) {
	const head = 512
	d.step()
	if n, err := d.file.WriteAt(p[:head], offset); err != nil {
		return n, err
	}
	d.step()
	return d.file.WriteAt(p, offset)
}

func (d *doomedFile) Sync() error {
	d.step()
	return d.file.Sync()
}

func (d *doomedFile) extend(length int64) error {
	d.step()
	return d.file.extend(length)
}

func TestIntegrationKilledResizeKeepsExt4(t *testing.T) {
	testtier.Costly(t)
	if step, path, child := strings.Cut(os.Getenv(killVar), " "); child {
		steps, err := strconv.Atoi(step)
		must(t, err)
		must(t, volumeFile{t, path}.with(func(s *file) error {
			return resize(t.Context(), &localKeys{}, &doomedFile{s, steps}, ResizeOptions{Size: largeFileSystem})
		}))
		return
	}
	raw := filepath.Join(t.TempDir(), "raw")
	run := func(program string, args ...string) {
		t.Helper()
		if out, err := exec.CommandContext(t.Context(), testtier.Program(t, program), args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", program, err, out)
		}
	}
	readRaw := func() []byte {
		b, err := os.ReadFile(raw)
		must(t, err)
		return b
	}
	export := func(v *Volume) error {
		b, err := io.ReadAll(io.NewSectionReader(v, 0, v.Size()))
		must(t, err)
		return os.WriteFile(raw, b, 0o600)
	}
	run("mkfs.ext4", "-q", "-d", "fast", raw, fmt.Sprint(smallFileSystem>>20, "M"))
	image := readRaw()

	for _, sparse := range []bool{false, true} {
		sizes := map[int64]int{}
		for step, killed := 0, true; killed; step++ {
			f := newVolumeFile(t, CreateOptions{Source: bytes.NewReader(image), Sparse: sparse})
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$")
			child.Env = append(os.Environ(), fmt.Sprint(killVar, "=", step, " ", f.path))
			out, err := child.CombinedOutput()
			if killed = err != nil; killed && child.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
				t.Fatalf("step %d: %v\n%s", step, err, out)
			}
			must(t, f.with(func(s *file) error { // read-only, which leaves the repair to the resize
				v, err := open(t.Context(), &localKeys{}, s, Options{ReadOnly: true})
				must(t, err)
				sizes[v.Size()]++
				return compare(v, grown(image, v.Size()))
			}))

			must(t, f.resize(ResizeOptions{Size: largeFileSystem}))
			f.wantContent(grown(image, largeFileSystem))
			f.opened(export)
			run("resize2fs", raw)
			f.opened(func(v *Volume) error {
				_, err := v.WriteAt(readRaw(), 0)
				return err
			})
			f.opened(export)
			run("e2fsck", "-f", "-n", raw)
			if blocks := binary.LittleEndian.Uint32(readRaw()[1024+4:]); blocks != largeFileSystem>>10 { // of 1 KiB, in the superblock
				t.Fatalf("step %d: the file system has %d blocks", step, blocks)
			}
		}
		if t.Logf("sparse %v: runs by resulting size: %v", sparse, sizes); len(sizes) != 2 || sizes[smallFileSystem] < 2 || sizes[largeFileSystem] < 2 {
			t.Error("want kills that leave the old size, and others that leave the new one")
		}
	}
}
