package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/cmd/tae-client/internal/filetree"
	"github.com/tae/tae/cmd/tae-client/internal/rotatecmd"
	"github.com/tae/tae/internal/base/heapfloor"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/progressline"
	"github.com/tae/tae/protocol"
)

const verifyHelp = `--verify authenticates every byte of each object, and writes no plaintext. Each PATH is a file or
a directory, or the only one is s3://BUCKET/PREFIX. It needs the right to decrypt and the
associated data, and the nodes log it as a decryption. It lists each object that fails, and then
exits with 20. A file that is no object fails too; leave it out with --exclude. It first says
how many lattice objects it will read, since each read is counted against the object's budget.`

// verifyFlags are the flags of decrypt --verify.
type verifyFlags struct {
	on     bool
	sample int
	bucket rotatecmd.BucketFlags
}

var bucketFlags = []string{"endpoint", "region", "instance-role"}

func (v *verifyFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&v.on, "verify", false, "only authenticate files, directories or a bucket; takes --exclude, --keep-names and --json as --output-dir does")
	c.Flags().IntVar(&v.sample, "sample", 0, "with --verify: read only `N` objects, chosen at random in each run (default: all)")
	v.bucket.Add(c)
}

func (f *decryptFlags) checkArgs(c *cobra.Command, args []string) error {
	if !f.verify.on {
		if err := app.RejectFlags(c, "needs --verify", append([]string{"sample"}, bucketFlags...)...); err != nil {
			return err
		}
		return f.tree.checkArgs(c, args)
	}

	if err := app.RejectFlags(c, "cannot be used with --verify, which writes nothing", "output", "output-dir", "skip-existing", "overwrite"); err != nil {
		return err
	}
	if err := f.tree.parsePatterns(); err != nil {
		return err
	}

	usage := func(text string) error { return exit.With(exit.Usage, errors.New(text)) }
	switch {
	case len(args) == 0 || slices.Contains(args, "-"):
		return usage("--verify needs files, directories or s3://BUCKET/PREFIX as arguments; for standard input, decrypt to /dev/null")
	case c.Flags().Changed("sample") && f.verify.sample < 1:
		return usage("--sample must be at least 1")
	case !slices.ContainsFunc(args, rotatecmd.IsBucket):
		return cmp.Or(app.RejectFlags(c, "requires s3://BUCKET/PREFIX", bucketFlags...), app.CheckLocal(args))
	case len(args) > 1:
		return usage("give one s3://BUCKET/PREFIX, and no files")
	case f.tree.keepNames:
		return usage("--keep-names works only with local files; pass the folder's name as --aad NAME/")
	}
	return rotatecmd.CheckFolder(&f.aad, args[0])
}

func (d *decrypter) runVerify(c *cobra.Command, args []string) (err error) {
	defer heapfloor.Hold(app.RotateHeapFloor)()
	if d.cl, err = d.g.Open(c.Context()); err != nil {
		return err
	}
	defer d.cl.Close()

	v := &filetree.Verification{Job: filetree.Job{Inputs: args}, Sample: d.flags.verify.sample}
	v.Check = func(ctx context.Context, src io.Reader, in filetree.Input) (filetree.Author, error) {
		return d.decryptInput(ctx, io.Discard, src, in)
	}
	if err := d.announceLatticeReads(c, v); err != nil {
		return err
	}

	unit := "" // bytes
	if rotatecmd.IsBucket(args[0]) {
		bucket, connections, err := d.flags.verify.bucket.Open(c.Context(), args[0], func(err error) { cli.Warnf(c.ErrOrStderr(), "%v", err) })
		if err != nil {
			return err
		}
		defer connections.Close()
		v.Bucket = bucket
		unit = "objects"
	}

	progress := progressline.New(c, unit)
	d.flags.tree.prepare(c, &v.Job, progress)
	summary, err := v.Run(c.Context())
	progress.Clear()
	if err == nil {
		fmt.Fprintln(cli.Notes(c), summary)
	}
	return err
}

// announceLatticeReads makes v count the lattice objects, which opens each input once more. It omits that if the
// only keyset does not offer the mode.
func (d *decrypter) announceLatticeReads(c *cobra.Command, v *filetree.Verification) error {
	lattice := protocol.ModeLattice.String()
	if !d.flags.anyKeyset {
		keyset, err := d.cl.Keyset(d.g.Keyset).Info(c.Context())
		if err != nil {
			return err
		}
		if len(d.g.AlsoDecrypt) == 0 && !slices.Contains(keyset.Modes, lattice) {
			return nil
		}
	}

	v.Costly = func(src io.Reader) bool {
		buffer := takeInputBuffer()
		defer inputBuffers.Put(buffer)
		object, err := detectObjectThrough(buffer, src)
		if err != nil {
			return false
		}
		info, err := client.Inspect(object)
		return err == nil && info.Mode == lattice
	}
	v.Announce = func(objects int) {
		if objects > 0 {
			fmt.Fprintf(cli.Notes(c), "note: reads of lattice objects to be spent: %d, one from the budget of each\n", objects)
		}
	}
	return nil
}
