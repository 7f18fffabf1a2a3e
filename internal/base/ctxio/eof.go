package ctxio

import (
	"errors"
	"io"
)

// ErrCutOff is what an error of NoEOF matches in place of io.EOF and io.ErrUnexpectedEOF.
var ErrCutOff = errors.New("the connection was cut off")

// NoEOF returns a failure in a form that matches neither io.EOF nor io.ErrUnexpectedEOF. Its text stays, and so does
// all else that errors.Is and errors.As find in it. Any other error, and nil, is returned as it is.
//
// A connection that ends fails with one of the two. A program may pass our error on to a reader, as through an io.Pipe,
// and many readers take whatever matches them for the end of the data.
func NoEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return &cutOffError{err}
	}
	return err
}

// ApplyNoEOF replaces a function's result with NoEOF of it. It is meant to be deferred.
func ApplyNoEOF(err *error) { *err = NoEOF(*err) }

// WarnNoEOF returns a function that passes NoEOF of each error to warn, or nil if warn is nil.
func WarnNoEOF(warn func(error)) func(error) {
	if warn == nil {
		return nil
	}
	return func(err error) { warn(NoEOF(err)) }
}

// EndOrFailure is NoEOF for the error of a caller's source. Only io.EOF itself is its end, so a failure
// that wraps io.EOF no longer matches it. Any other error is the caller's own to recognize.
func EndOrFailure(err error) error {
	if err != io.EOF && errors.Is(err, io.EOF) {
		return NoEOF(err)
	}
	return err
}

// A cutOffError has no Unwrap, through which errors.Is would reach what it hides.
type cutOffError struct{ err error }

func (e *cutOffError) Error() string { return e.err.Error() }

func (e *cutOffError) Is(target error) bool {
	if target == io.EOF || target == io.ErrUnexpectedEOF {
		return false
	}
	return target == ErrCutOff || errors.Is(e.err, target)
}

func (e *cutOffError) As(target any) bool { return errors.As(e.err, target) }
