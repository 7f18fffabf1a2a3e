package compute

import "context"

type progressKey struct{}

// WithProgress returns a context under which [Encrypt] and [Run] call report, on the caller's
// goroutine, after each part of a table.
func WithProgress(ctx context.Context, report func(done, parts int)) context.Context {
	return context.WithValue(ctx, progressKey{}, report)
}

func reportProgress(ctx context.Context, done, parts int) {
	if report, _ := ctx.Value(progressKey{}).(func(int, int)); report != nil {
		report(done, parts)
	}
}
