package main

import (
	"bytes"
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
