package filetree

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
)

// A skip is a reason to leave an input alone that is no failure.
type skip string

func (s skip) Error() string { return string(s) }

const (
	errOutputDir = skip("it is the output directory")
	errExisting  = skip("its output exists")
)

var errChanged = exit.With(exit.Input, errors.New("it changed while it was read; try again when nothing writes to it"))

// convert writes the output of e. The outputs of earlier may be the same file.
func (r *run) convert(ctx context.Context, e entry, earlier []entry) (author Author, err error) {
	src, before, err := r.open(e, earlier)
	if err != nil {
		return author, exit.With(exit.Input, err)
	}
	defer src.Close()
	defer r.watch(src)()
	// Secret also for ciphertext: a temporary file that a crash left would be an input later.
	dst, err := atomicfile.Create(e.out, atomicfile.Options{Exclusive: true, Secret: true, Precommit: func() error {
		return cmp.Or(ctx.Err(), e.unchanged(before))
	}})
	if err != nil {
		return author, err
	}
	defer cli.OnInterrupt(ctx, dst.Abort)()
	defer dst.Abort()
	if author, err = r.Convert(ctx, dst, src); err != nil {
		return author, cmp.Or(e.unchanged(before), err) // an object that is being written does not verify
	}
	return author, dst.Commit()
}

// open opens the input if it is to be converted. Much time may have passed since it was listed.
func (r *run) open(e entry, earlier []entry) (*os.File, fs.FileInfo, error) {
	if e.err != nil {
		return nil, nil, e.err
	}
	info, err := e.stat()
	if err != nil {
		return nil, nil, err
	}
	if err := cmp.Or(checkRegular(info), r.checkOutput(e, info, earlier)); err != nil {
		return nil, nil, err
	}
	f, err := os.OpenFile(e.in, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a FIFO in its place must not block
	if err != nil {
		return nil, nil, err
	}
	if opened, err := f.Stat(); err != nil || !os.SameFile(info, opened) {
		f.Close()
		return nil, nil, cmp.Or(err, errChanged)
	}
	return f, info, nil
}

// checkOutput returns nil unless the output exists.
func (r *run) checkOutput(e entry, input fs.FileInfo, earlier []entry) error {
	existing, err := os.Lstat(e.out)
	if err != nil {
		return nil // creating it reports any other cause than its absence
	}
	for _, other := range earlier {
		if info, err := os.Lstat(other.out); err == nil && os.SameFile(info, existing) {
			return collision(e.out, other.in)
		}
	}
	switch {
	case !existing.Mode().IsRegular():
		return fmt.Errorf("%s exists and is not a regular file; move it away", quote(e.out))
	case !r.SkipExisting:
		return fmt.Errorf("%s exists; remove it, or keep it with --skip-existing", quote(e.out))
	case changedAfter(e.in, input, existing.ModTime()):
		return fmt.Errorf("%s exists but is older than the input's last change; remove it", quote(e.out))
	}
	return errExisting
}

func (e entry) stat() (fs.FileInfo, error) {
	if e.follow {
		return os.Stat(e.in)
	}
	return os.Lstat(e.in)
}

func (e entry) unchanged(before fs.FileInfo) error {
	now, err := e.stat()
	if err != nil || !os.SameFile(before, now) || now.Size() != before.Size() || !now.ModTime().Equal(before.ModTime()) {
		return errChanged
	}
	return nil
}
