package app

import (
	"context"
	"errors"
	"io"
	"os"
	"runtime"
	"testing"
)

func TestWholeInputWaitsOnlyForOpenPipes(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("pipes cannot be polled")
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := w.WriteString("data"); err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	open := WholeInput(ctx, r).(pipeInput)
	w.Close()
	ended := WholeInput(ctx, r).(pipeInput)
	if open.settle != settle || ended.settle != 0 {
		t.Errorf("waits %v for an open pipe and %v for one that has ended", open.settle, ended.settle)
	}
	if got, err := io.ReadAll(ended); string(got) != "data" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	interrupt()
	if _, err := io.ReadAll(ended); !errors.Is(err, context.Canceled) {
		t.Errorf("after a signal: %v", err)
	}
}
