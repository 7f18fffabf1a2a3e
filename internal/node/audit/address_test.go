package audit

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

func TestFrozenAddresses(t *testing.T) {
	files := []string{"testdata/addresses.jsonl"}
	_, err := VerifyChains(files)
	must.Succeed(t, err)
	text, err := os.ReadFile(files[0])
	must.Succeed(t, err)
	for line := range bytes.SplitSeq(bytes.TrimSpace(text), []byte("\n")) {
		if l := parsePlain(line); l == nil || !bytes.Equal(l.appendJSON(nil), line) {
			t.Errorf("a node would not write %s", line)
		}
	}
	var got []string
	_, err = Search(files, Query{}, func(a Access) error {
		got = append(got, a.Address)
		return nil
	})
	if want := []string{"192.0.2.7", "2001:db8::7", ""}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
