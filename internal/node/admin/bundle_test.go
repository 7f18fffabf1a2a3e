package admin

import (
	"bytes"
	"strings"
	"testing"

	"github.com/tae/tae/internal/secret"
)

// frozenBundle is the vector of version 1, with the files "ab" and "c".
const frozenBundle = "tae-recall 1\n\x00\x00\x00\x02ab\x00\x00\x00\x01c\x00\x00\x00\x00"

func reencode(bundle string) (string, error) {
	out := bytes.NewBufferString(BundleHead)
	err := ReadBundle(strings.NewReader(bundle), func(file secret.Bytes) { _ = WriteBundled(out, file) })
	_ = EndBundle(out)
	return out.String(), err
}

func TestBundle(t *testing.T) {
	if got, err := reencode(frozenBundle); err != nil || got != frozenBundle {
		t.Errorf("got %q, %v", got, err)
	}
	refused := map[string]string{frozenBundle + frozenBundle: "after its end mark", "tae-recall 2\n": "another version", BundleHead + "\x00\x80\x00\x01": "more than"}
	for size := range len(frozenBundle) {
		refused[frozenBundle[:size]] = "ends early"
	}
	for bundle, want := range refused {
		if _, err := reencode(bundle); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", bundle, err, want)
		}
	}
}

func FuzzBundle(f *testing.F) {
	f.Add(frozenBundle)
	f.Fuzz(func(t *testing.T, bundle string) {
		if got, err := reencode(bundle); err == nil && got != bundle {
			t.Errorf("read %q as %q", bundle, got)
		}
	})
}
