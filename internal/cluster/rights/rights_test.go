package rights

import (
	"errors"
	"reflect"
	"testing"

	"github.com/tae/tae/protocol"
)

const vector = "\x01\x00\x04logs\x01\x06orders\x06"

func TestVector(t *testing.T) {
	want := map[string][]string{"logs": {Encrypt}, "orders": {Decrypt, Rotate}}
	if got := string(Answer(want)); got != vector {
		t.Errorf("encoded as %q", got)
	}
	for _, answer := range []string{vector, vector[:len(vector)-1] + "\x86"} {
		if got, err := ParseAnswer([]byte(answer)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %v, %v", answer, got, err)
		}
	}
	for _, answer := range []string{vector[:len(vector)-1], vector + "\x06orders\x01", "\x01\x00\x01\x1b\x01"} {
		if _, err := ParseAnswer([]byte(answer)); !errors.Is(err, protocol.ErrAnswer) {
			t.Errorf("%q: %v", answer, err)
		}
	}
}

func FuzzRights(f *testing.F) {
	f.Add([]byte(vector))
	f.Fuzz(func(t *testing.T, b []byte) {
		if granted, err := ParseAnswer(b); err == nil {
			if again, _ := ParseAnswer(Answer(granted)); !reflect.DeepEqual(again, granted) {
				t.Errorf("%v became %v", granted, again)
			}
		}
	})
}
