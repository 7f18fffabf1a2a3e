package quorum

import (
	"context"
	"errors"
)

// Cause returns context.Canceled in place of err if the caller has given up. The nodes that had not
// responded by then would otherwise look like an outage.
func Cause(ctx context.Context, err error) error {
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return context.Canceled
	}
	return err
}
