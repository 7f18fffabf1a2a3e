package volumecmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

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
written sparsely, and appears or is replaced only when it is complete.`,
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
	progress := progressline.New(c, "")
	defer progress.Clear()
	file, sparse := w.(*atomicfile.File)
	buf := make([]byte, 128<<10)
	defer clear(buf)
	for done := int64(0); done < v.Size(); done += int64(len(buf)) {
		piece := buf[:min(int64(len(buf)), v.Size()-done)]
		_, err := v.ReadAt(piece, done)
		switch err = cmp.Or(c.Context().Err(), err); {
		case err != nil:
		case !sparse:
			_, err = w.Write(piece)
		case bytes.Count(piece, []byte{0}) < len(piece):
			_, err = file.WriteAt(piece, done)
		}
		if err != nil {
			return err
		}
		progress.At(done, v.Size(), "")
	}
	if sparse {
		return file.Truncate(v.Size())
	}
	return nil
}
