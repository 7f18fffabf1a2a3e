package client

import (
	"cmp"
	"errors"
	"io"

	"github.com/tae/tae/internal/base/ctxio"
)

var errReadOnce = errors.New("client: the source cannot be read again")

// An input is the caller's source of a stream. It repeats an error, since io.ReadFull drops one that
// arrives with data, and an HTTP body reports it only once.
type input struct {
	src     io.Reader
	at      int64 // bytes read since the start
	start   int64 // as a position in src, once it is located
	located bool  // which waits for the first Seek, since that may cost src a request
	err     error
}

func (in *input) Read(p []byte) (n int, _ error) {
	if in.err == nil {
		n, in.err = in.src.Read(p)
		in.at += int64(n)
		in.err = ctxio.EndOrFailure(in.err)
	}
	return n, in.err
}

// Seek counts from the input's start. It fails unless the source's position has followed the reads,
// since some wrappers only pretend to seek. Never call it between the reads of a plaintext: a source
// that reads ahead may drop its buffer, even if it is only asked for its position.
func (in *input) Seek(offset int64, whence int) (int64, error) {
	seeker, now := position(in.src)
	if !in.located {
		in.start, in.located = now-in.at, true
	}
	switch {
	case seeker == nil || in.start < 0 || now != in.start+in.at:
		return 0, errReadOnce
	case whence == io.SeekCurrent && offset == 0:
		return in.at, nil
	case whence == io.SeekStart:
		offset += in.start
	}
	now, err := seeker.Seek(offset, whence)
	if err != nil || whence == io.SeekStart && now != offset {
		return 0, cmp.Or(err, errReadOnce)
	}
	in.at, in.err = now-in.start, nil
	return in.at, nil
}

// restore reports whether the source has all of its data to give again.
func (in *input) restore() bool {
	if in.at == 0 {
		return in.err == nil || in.err == io.EOF || in.trySeek()
	}
	_, in.err = in.Seek(0, io.SeekStart)
	return in.err == nil
}

// trySeek reports whether a source that has given no data yet can seek. One that pretends to shows no size.
func (in *input) trySeek() bool {
	size, err := in.Seek(0, io.SeekEnd)
	return err == nil && size != 0 && in.restore()
}
