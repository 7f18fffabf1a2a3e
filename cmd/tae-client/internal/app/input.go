package app

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/base/longwait"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
)

// OptionalInput accepts at most one argument, an input file.
var OptionalInput = cli.ArgsBetween(0, 1, "at most one input file; without one, standard input is read")

// OpenInput opens the input file, or standard input.
func OpenInput(args []string) (*os.File, error) {
	if len(args) == 0 || args[0] == "-" {
		return os.Stdin, nil
	}
	defer longwait.For(args[0])()
	f, err := os.Open(args[0])
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil && info.IsDir() {
		f.Close()
		return nil, exit.With(exit.Input, fmt.Errorf("%s is a directory", args[0]))
	}
	return f, nil
}

// settle is how long to wait after the end of a pipe for a signal that may have caused
// it, and that is sent to one process of the pipeline after the other.
const settle = 50 * time.Millisecond

// WholeInput returns a reader of in that fails if the input pipe ends because a signal
// ends the whole pipeline. Otherwise half of the data would pass for all. The signal may
// be noticed only a moment after the end of the pipe; see settle. A pipe that has ended
// before the command begins to read, as that of echo has, is not waited for.
func WholeInput(ctx context.Context, in io.Reader) io.Reader {
	if f, ok := in.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return in
		}
		if hungUp(f) {
			return pipeInput{ctx, in, 0}
		}
	}
	return pipeInput{ctx, in, settle}
}

type pipeInput struct {
	ctx    context.Context
	in     io.Reader
	settle time.Duration
}

func (p pipeInput) Read(b []byte) (int, error) {
	n, err := p.in.Read(b)
	if err == io.EOF {
		noticeSignals(p.ctx)
		ctxio.Sleep(p.ctx, p.settle)
		if err := p.ctx.Err(); err != nil {
			return n, err
		}
	}
	return n, err
}
