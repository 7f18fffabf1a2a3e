package bootstrap

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/setup"
	"github.com/tae/tae/internal/node/transfer"
)

// Receive installs the node that `tae-node backup send` writes to in. The paths must be absolute.
func (p Paths) Receive(in io.Reader) (transfer.Summary, error) {
	if err := p.checkApart(); err != nil {
		return transfer.Summary{}, exit.With(exit.Usage, err)
	}
	if _, err := os.ReadDir(p.Dir); err != nil && p.Dir == ServicePaths.Dir { // its owner must be the service's user
		return transfer.Summary{}, refuse("%v; install the package and run this as root; if you have moved the directory, run `install -d -m 700 -o tae -g tae %s`", err, p.Dir)
	}
	summary, err := setup.Receive(in, setup.Destination{Dir: p.Dir, PassphraseFile: p.Passphrase, BackupDir: p.Backups})
	if errors.Is(err, transfer.ErrInvalid) {
		err = exit.With(exit.Input, err)
	}
	return summary, err
}

// Start starts the service as a set-up does, or asks on prompts that the operator start the node. It waits until the node runs.
func (p Paths) Start(ctx context.Context, notes, prompts io.Writer, deadline time.Time) error {
	return (&Node{Paths: p}).start(ctx, &Dialogue{notes: notes, prompts: prompts}, deadline)
}
