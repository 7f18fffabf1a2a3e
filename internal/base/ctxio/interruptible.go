package ctxio

import (
	"context"
	"io"
)

// Interruptible returns a reader that fails as soon as ctx ends, even while src blocks. That read of
// src is abandoned, so nobody may use src afterwards. The reader never reads ahead, and keeps no copy
// of what it has returned. It is not safe for concurrent use.
func Interruptible(ctx context.Context, src io.Reader) io.Reader {
	return &interruptible{ctx: ctx, src: src, buf: make([]byte, 64<<10)}
}

type interruptible struct {
	ctx context.Context
	src io.Reader
	buf []byte // an abandoned read must not write to the caller's buffer
}

func (r *interruptible) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}

	type result struct {
		n   int
		err error
	}
	buf := r.buf[:min(len(p), len(r.buf))]
	done := make(chan result, 1)
	go func() {
		n, err := r.src.Read(buf)
		done <- result{n, err}
	}()

	select {
	case <-r.ctx.Done():
		return 0, r.ctx.Err()
	case read := <-done:
		copy(p, buf[:read.n])
		clear(buf)
		return read.n, read.err
	}
}
