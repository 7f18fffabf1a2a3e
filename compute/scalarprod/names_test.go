package scalarprod

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestNames(t *testing.T) {
	if got := fmt.Sprintf("%x", new(Request).nameTags([]string{"b", "a"})); got != "beb68d90f1f4b4be" {
		t.Errorf("the tags of the specification's vector are %s", got)
	}
	r, _, err := NewNamedRequest(t.Context(), []uint16{1, 0}, []string{"b", "a"}, 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, names := range []string{"b,a", "a,b", "b,c", "ba,"} {
		if same, err := r.MatchNames(strings.Split(names, ",")); same != (names == "b,a") || errors.Is(err, ErrVector) != (names == "a,b") {
			t.Error(names, same, err)
		}
	}
}
