package rotatecmd

import (
	"cmp"
	"errors"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/cmd/tae-client/internal/output"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
)

// TokenCommand returns the command "token", which divides a rotation between two parties.
func TokenCommand(g *app.Global) *cobra.Command {
	c := cli.Group(&cobra.Command{
		Use:   "token",
		Short: "Rotate objects at a storage party that holds no key",
		Long: `Rotate objects at a storage party that holds no key and cannot reach the nodes. It lists the
headers of its objects, the owner issues an update token for each, and the storage party
applies them. Only "issue" needs a configuration. See docs/uae.md.

An issued token is not an applied one. Before destroying an epoch, check a new header list
with "tae-client rotate --check --headers".`,
		Example: `  ssh storage tae-client token headers /data |
    tae-client token issue |
    ssh storage tae-client token apply /data`,
	})
	c.AddCommand(tokenHeadersCommand(g), tokenIssueCommand(g), tokenApplyCommand(g))
	return c
}

const locationUsage = "FILE... | DIRECTORY | s3://BUCKET/PREFIX | --db URL"

// addLocationFlags gives a command of the storage party the locations of rotate.
func (r *rotateRun) addLocationFlags(c *cobra.Command) {
	c.Args = cobra.ArbitraryArgs
	r.addJSONFlag(c)
	r.addCompleteFlag(c)
	r.addSQLSource(c)
	r.addS3Source(c)
	r.shareExclusions(c)
	cli.GroupFlags(c, fileFlagGroup, databaseFlagGroup, s3FlagGroup)
}

// A listOutput is where a command writes its list.
type listOutput struct {
	name   string // of -o
	secret bool
}

func (l *listOutput) addFlag(c *cobra.Command) {
	c.Flags().StringVarP(&l.name, "output", "o", "", "write the list to this `FILE` (default: standard output, and results go to standard error)")
}

// write calls fill with the destination, and has the report print its results elsewhere. A list that
// fill has begun is kept despite its error, since what it holds can be processed.
func (l *listOutput) write(report *rotateReport, fill func(io.Writer) error, deps ...output.Dependency) error {
	c := report.cmd
	target, err := report.run.g.Output(c, l.name, deps...)
	if err != nil {
		return err
	}
	stdout, err := output.New(c, "")
	if err != nil {
		return err
	}
	if target.Same(stdout) {
		report.out = c.ErrOrStderr()
	}
	var fillErr error
	err = target.WriteSecret(func(w io.Writer) error {
		if cli.IsTerminal(w) {
			return exit.With(exit.Usage, errors.New("refusing to write the list to a terminal; use a pipe or -o FILE, and ssh without -t"))
		}
		if err := l.restrict(target, w); err != nil {
			return err
		}
		counted := &countingWriter{dst: w}
		fillErr = fill(counted)
		if counted.bytes == 0 || counted.failed {
			return fillErr
		}
		return nil
	})
	return cmp.Or(err, fillErr)
}

// restrict gives a secret list the mode 0600, even if the shell has created its file or an older
// file passes on its mode.
func (l *listOutput) restrict(target *output.Target, w io.Writer) error {
	if !l.secret {
		return nil
	}
	if target.Atomic() {
		if err := os.Chmod(l.name, 0o600); !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	}
	if f, ok := w.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
			return f.Chmod(0o600)
		}
	}
	return nil
}

type countingWriter struct {
	dst    io.Writer
	bytes  int64
	failed bool
}

func (w *countingWriter) Write(p []byte) (int, error) {
	n, err := w.dst.Write(p)
	w.bytes += int64(n)
	w.failed = w.failed || err != nil
	return n, err
}

// openList opens a list in a file; "" and "-" are standard input.
func openList(name string) (*os.File, error) {
	if name == "" {
		name = "-"
	}
	f, err := app.OpenInput([]string{name})
	if err == nil && cli.IsTerminal(f) {
		return nil, exit.With(exit.Usage, errors.New("a list cannot be read from a terminal; pipe it in or name its file, and use ssh without -t"))
	}
	return f, err
}
