package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"
)

// Text reaches a terminal in parts that cut characters; binary data do not reach it.
func TestTextOnly(t *testing.T) {
	var out bytes.Buffer
	w := textOnly{&out}
	text := []byte("x" + strings.Repeat("é", 40_000) + "€")
	for i := 0; i < len(text); i += 64 << 10 {
		if _, err := w.Write(text[i:min(i+64<<10, len(text))]); err != nil {
			t.Fatalf("after %d bytes: %v", out.Len(), err)
		}
	}
	if !bytes.Equal(out.Bytes(), text) {
		t.Error("the text was changed")
	}
	for _, bad := range []string{"a\x00b", "\x1b[2J", "\x7f", "a\xff\xfe\xfd\xfcb", strings.Repeat("\xe4", 10)} {
		if _, err := w.Write([]byte(bad)); err == nil {
			t.Errorf("%q reaches the terminal", bad)
		}
	}
}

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
	open := wholeInput(ctx, r).(pipeInput)
	w.Close()
	ended := wholeInput(ctx, r).(pipeInput)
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
