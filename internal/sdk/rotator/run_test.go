package rotator_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/protocol"
)

// interrupted is a store during whose listing the run is cancelled.
type interrupted struct {
	client.Store
	cancel func()
}

func (s interrupted) List(ctx context.Context, _ string, _ func(string) bool) error {
	s.cancel()
	return ctx.Err()
}

func TestCancellationIsReportedOnce(t *testing.T) {
	k := rotatetest.New(t, protocol.SuiteTAE1).Keyset()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	var last error
	for _, err := range k.Rotate(ctx, interrupted{new(client.MemoryStore), cancel}, client.RotateOptions{}) {
		last = err
	}
	if !errors.Is(last, context.Canceled) || strings.Count(last.Error(), "context canceled") != 1 {
		t.Errorf("got %q", last)
	}
}
