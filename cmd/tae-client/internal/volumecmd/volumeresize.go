package volumecmd

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/progressline"
	"github.com/tae/tae/volume"
)

var beyondEndChoices = map[string]volume.BeyondEnd{
	"refuse": volume.BeyondEndRefuse, "keep": volume.BeyondEndKeep, "overwrite": volume.BeyondEndOverwrite,
}

type volumeResizeFlags struct {
	volumeUnlockFlags
	size, beyondEnd string
}

func volumeResizeCommand(g *app.Global) *cobra.Command {
	f := &volumeResizeFlags{}
	c := &cobra.Command{
		Use:   "resize --size SIZE FILE",
		Short: "Grow a volume in place",
		Long: `Grow a volume that is not being served. The new space reads as zeros. On a block device, the
size defaults to all that fits. A volume cannot shrink.

After an interruption or a crash, the volume has its content and either size; run the command
again. Afterwards, back up the header again and grow the file system.`,
		Example: "  tae-client volume resize --size 2GiB disk.vol\n  tae-client volume resize --beyond-end overwrite /dev/vg0/data",
		Args:    cli.OneArg("volume"),
		RunE: func(c *cobra.Command, args []string) error {
			o, err := f.options(args[0])
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			return f.unlock(c, g, args[0], func(k *client.Keyset, unlock volume.Options) error {
				o.Author, o.Warn = unlock.Author, unlock.Warn
				return resizeVolume(c, k, args[0], o)
			})
		},
	}
	f.add(c, g)
	c.Flags().StringVar(&f.size, "size", "", "new size of the volume, such as 512MiB or 2TiB")
	c.Flags().StringVar(&f.beyondEnd, "beyond-end", "refuse", "if the storage holds data beyond the old end: refuse, keep it, or overwrite it")
	cli.Values(c, "beyond-end", "refuse", "keep", "overwrite")
	return c
}

func (f *volumeResizeFlags) options(path string) (o volume.ResizeOptions, err error) {
	var known bool
	if o.BeyondEnd, known = beyondEndChoices[f.beyondEnd]; !known {
		return o, errors.New("--beyond-end must be refuse, keep or overwrite")
	}
	if f.size != "" {
		o.Size, err = parseVolumeSize(f.size)
		return o, err
	}
	if stat, err := os.Stat(path); err == nil && stat.Mode().IsRegular() {
		return o, errors.New("give the new size, such as --size 2GiB")
	}
	return o, nil
}

func resizeVolume(c *cobra.Command, k *client.Keyset, path string, o volume.ResizeOptions) error {
	progress := progressline.New(c, "")
	o.Progress = func(done, total int64) { progress.At(done, total, "") }
	err := volume.Resize(c.Context(), k, path, o)
	progress.Clear()
	if errors.Is(err, volume.ErrShrink) {
		return exit.With(exit.Usage, err)
	}
	if info := volumeInfo(path); err == nil && info != nil {
		fmt.Fprintf(cli.Notes(c), "%s now has %s; back up its header again, and grow its file system\n", path, units.FormatSize(info.Size))
	}
	return err
}
