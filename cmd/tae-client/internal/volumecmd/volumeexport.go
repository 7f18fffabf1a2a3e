package volumecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/cmd/tae-client/internal/output"
	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/progressline"
	"github.com/tae/tae/volume"
)

func volumeExportCommand(g *app.Global) *cobra.Command {
	var unlock volumeUnlockFlags
	c := &cobra.Command{
		Use:   "export FILE RAW",
		Short: "Decrypt a volume into a raw disk image",
		Long: `Decrypt a volume into a raw disk image, a block device or standard output (-). A file is
written sparsely, and appears or is replaced only when it is complete. On Linux, a device that
is too short is refused before the first write.`,
		Example: "  tae-client volume export disk.vol disk.raw\n  tae-client volume export disk.vol - | sha256sum",
		Args:    sourceAndDestination,
		RunE: func(c *cobra.Command, args []string) error {
			if volumeInfo(args[1]) != nil {
				return exit.With(exit.Usage, fmt.Errorf("%s is an encrypted volume and would be overwritten; the order is FILE RAW", args[1]))
			}
			out, err := g.Output(c, args[1], output.File("volume", args[0]))
			if err != nil {
				return err
			}
			v, err := unlock.open(c, g, args[0], true)
			if err != nil {
				return err
			}
			defer v.Close()
			return out.WriteSecret(func(w io.Writer) error { return exportVolume(c, w, v) })
		},
	}
	unlock.add(c, g)
	return c
}

func exportVolume(c *cobra.Command, w io.Writer, v *volume.Volume) error {
	if cli.IsTerminal(w) {
		return exit.With(exit.Usage, errors.New("refusing to write a disk image to a terminal; name a file or use a pipe"))
	}
	if err := checkRoom(w, v.Size()); err != nil {
		return err
	}

	progress := progressline.New(c, "")
	defer progress.Clear()
	e := &export{
		source: device{v},
		out:    w,
		buf:    make([]byte, 128<<10),
		report: func(done int64) { progress.At(done, v.Size(), "") },
	}
	defer clear(e.buf)
	e.file, _ = w.(*atomicfile.File)
	return e.run(c.Context())
}

// An export copies the plaintext of a volume.
type export struct {
	source device
	out    io.Writer
	file   *atomicfile.File // out, if that is a new file, where zeros need not be written
	buf    []byte
	report func(done int64)
}

func (e *export) run(ctx context.Context) error {
	size := e.source.Size()
	for offset := int64(0); offset < size; {
		length, hole := e.source.Extent(offset)
		if !hole || e.file == nil {
			if err := e.copyRun(ctx, offset, offset+length, hole); err != nil {
				return err
			}
		}
		offset += length
	}

	if e.file != nil {
		return e.file.Truncate(size)
	}
	return nil
}

func (e *export) copyRun(ctx context.Context, offset, end int64, hole bool) error {
	for offset < end {
		if err := ctx.Err(); err != nil {
			return err
		}

		piece := e.buf[:min(int64(len(e.buf)), end-offset)]
		if hole {
			clear(piece)
		} else if _, err := e.source.ReadAt(piece, offset); err != nil {
			return err
		}
		if err := e.write(piece, offset); err != nil {
			return err
		}

		offset += int64(len(piece))
		e.report(offset)
	}
	return nil
}

func (e *export) write(piece []byte, offset int64) (err error) {
	switch {
	case e.file == nil:
		_, err = e.out.Write(piece)
	case bytes.Count(piece, []byte{0}) < len(piece):
		_, err = e.file.WriteAt(piece, offset)
	}
	return err
}

// checkRoom refuses a block device that is too short, before its content is destroyed.
func checkRoom(w io.Writer, size int64) error {
	f, ok := w.(*os.File)
	if !ok {
		return nil
	}
	if stat, err := f.Stat(); err != nil || stat.Mode().Type() != os.ModeDevice {
		return nil
	}

	room, err := remainingLength(f)
	if err != nil {
		return err
	}
	known := room > 0 // macOS gives no length for a device
	if known && room < size {
		err = fmt.Errorf("%w: the device has room for %d of %d bytes, and was not changed", syscall.ENOSPC, room, size)
		return &os.PathError{Op: "export to", Path: f.Name(), Err: err}
	}
	return nil
}

// remainingLength returns how many bytes follow the position of s, which it keeps.
func remainingLength(s io.Seeker) (int64, error) {
	start, err := s.Seek(0, io.SeekCurrent)
	if err != nil {
		return 0, err
	}
	end, err := s.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	_, err = s.Seek(start, io.SeekStart)
	return end - start, err
}
