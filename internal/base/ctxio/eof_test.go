package ctxio

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
)

func TestNoEOF(t *testing.T) {
	for _, end := range []error{io.EOF, io.ErrUnexpectedEOF} {
		for _, failure := range []error{end, fmt.Errorf("reading: %w", end), errors.Join(context.Canceled, &net.OpError{Op: "read", Err: end})} {
			err := fmt.Errorf("%w", NoEOF(failure))
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || !errors.Is(err, ErrCutOff) || err.Error() != failure.Error() {
				t.Errorf("%q: got %q, want the same text, and only ErrCutOff to match", failure, err)
			}

			_, had := errors.AsType[*net.OpError](failure)
			_, has := errors.AsType[*net.OpError](err)
			if has != had || errors.Is(err, context.Canceled) != errors.Is(failure, context.Canceled) {
				t.Errorf("%q: its other causes are lost", failure)
			}
		}
	}

	for _, other := range []error{nil, context.Canceled} {
		if NoEOF(other) != other {
			t.Errorf("%v was replaced", other)
		}
	}
}

func TestFailedSourceMatchesNoEOF(t *testing.T) {
	_, err := (&Unbroken{Src: Failing{fmt.Errorf("connecting: %w", io.EOF)}}).Read(make([]byte, 1))
	if err == nil || errors.Is(err, io.EOF) {
		t.Errorf("got %v, want an error that does not match io.EOF", err)
	}
	if _, err := (&Unbroken{Src: Failing{io.EOF}}).Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("got %v at the end of the source, want io.EOF", err)
	}
}
