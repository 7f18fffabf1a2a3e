package ctxio

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func TestInterruptibleReadsEverything(t *testing.T) {
	content := bytes.Repeat([]byte("0123456789"), 100)
	if err := iotest.TestReader(Interruptible(t.Context(), bytes.NewReader(content)), content); err != nil {
		t.Error(err)
	}
}

func TestInterruptibleLeavesAStalledSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		stalled, w := io.Pipe()
		defer w.Close()

		if _, err := io.ReadAll(Interruptible(ctx, stalled)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the context's error", err)
		}
	})
}
