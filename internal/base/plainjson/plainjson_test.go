package plainjson

import (
	"bytes"
	"encoding/json"
	"testing"
)

func TestAppendStringEqualsMarshal(t *testing.T) {
	for c := range 256 {
		for at := range 7 {
			text := []byte("abcdefg")
			text[at] = byte(c)
			want, _ := json.Marshal(string(text))
			if got := AppendString(nil, string(text)); !bytes.Equal(got, want) {
				t.Errorf("%q: got %s, want %s", text, got, want)
			}
		}
	}
}
