package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/filetree"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
)

const treeHelp = `The tree below a directory is kept. No file is replaced, each gets a result, and the exit
code is 20 if any failed; links and special files in a tree fail. After a failure or an
interrupt, continue with --skip-existing.`

// treeFlags are the flags with which encrypt and decrypt take many files.
type treeFlags struct {
	dir                  string
	skipExisting, asJSON bool
}

func (t *treeFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&t.dir, "output-dir", "", "`DIR` for the outputs of many files or directories; created if missing")
	c.Flags().BoolVar(&t.skipExisting, "skip-existing", false, "with --output-dir: skip a file whose output exists and is not older")
	c.Flags().BoolVar(&t.asJSON, "json", false, "with --output-dir: print one JSON object per file")
}

func (t *treeFlags) checkArgs(c *cobra.Command, args []string) error {
	usage := func(text string) error { return exit.With(exit.Usage, errors.New(text)) }
	switch many := c.Flags().Changed("output-dir"); {
	case many && t.dir == "":
		return usage("--output-dir is empty")
	case many && c.Flags().Changed("output"):
		return usage("-o and --output-dir cannot be used together")
	case many && (len(args) == 0 || slices.Contains(args, "-")):
		return usage("--output-dir needs files or directories as arguments; for standard input use -o FILE")
	case many:
	case t.skipExisting || t.asJSON:
		return usage("--skip-existing and --json need --output-dir")
	case len(args) > 1:
		return usage("give at most one input file, or --output-dir DIR for many; without one, standard input is read")
	case len(args) == 1 && args[0] != "-":
		if info, err := os.Stat(args[0]); err == nil && info.IsDir() {
			return exit.With(exit.Input, fmt.Errorf("%s is a directory; give --output-dir DIR to %s the files in it", args[0], c.Name()))
		}
	}
	return nil
}

// run completes job with the flags, runs it and prints its results.
func (t *treeFlags) run(c *cobra.Command, job filetree.Job) error {
	job.OutputDir, job.SkipExisting = t.dir, t.skipExisting
	progress, onScreen := cli.NewProgress(c, ""), cli.IsTerminal(c.OutOrStdout())
	if progress != nil {
		job.Progress = func(done, total int64) { progress.At(done, total, "") }
	}
	job.Report = func(r filetree.Result) error {
		w := c.OutOrStdout()
		if onScreen || r.Status == filetree.Failed {
			progress.Clear()
		}
		if t.asJSON {
			return r.WriteJSON(w)
		}
		if r.Status == filetree.Failed {
			w = c.ErrOrStderr()
		}
		_, err := fmt.Fprintln(w, r)
		return err
	}
	summary, err := job.Run(c.Context())
	progress.Clear()
	switch {
	case err != nil:
	case summary == filetree.Summary{}:
		cli.Warnf(c.ErrOrStderr(), "the input holds no files")
	default:
		fmt.Fprintln(cli.Notes(c), summary.Text(job.Decrypt))
	}
	return err
}
