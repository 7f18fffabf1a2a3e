package inner

import (
	"context"
	"errors"

	"github.com/tae/tae/protocol"
)

// ErrDamaged is a protocol.ErrAuthentication that the associated data cannot have caused.
var ErrDamaged error = damageError{}

type damageError struct{}

func (damageError) Error() string {
	return "authentication failed: the object was altered, damaged or cut off"
}
func (damageError) Unwrap() error { return protocol.ErrAuthentication }

// ErrSpool marks a failure of the temporary file for an input that is read twice.
var ErrSpool = errors.New("cannot buffer the input in the temporary directory")

type heldKey struct{}

// WithHeldOutput returns the context for a DecryptReader whose caller releases nothing before io.EOF.
// A stream of format 1 is then read once, whatever the client's file format.
func WithHeldOutput(ctx context.Context) context.Context {
	return context.WithValue(ctx, heldKey{}, true)
}

// OutputIsHeld reports whether ctx comes from WithHeldOutput.
func OutputIsHeld(ctx context.Context) bool { return ctx.Value(heldKey{}) != nil }

type reopenedKey struct{}

// WithReopenedInput returns the context for the encryption of a file that any retry opens again.
// Its errors then omit the advice to read the input from its start.
func WithReopenedInput(ctx context.Context) context.Context {
	return context.WithValue(ctx, reopenedKey{}, true)
}

// InputIsReopened reports whether ctx comes from WithReopenedInput.
func InputIsReopened(ctx context.Context) bool { return ctx.Value(reopenedKey{}) != nil }
