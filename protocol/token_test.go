package protocol

import (
	"errors"
	"testing"
)

// Each rule of Apply refuses a token that breaks only that rule.
func TestApplyRules(t *testing.T) {
	params := Params{Suite: SuiteTAE1, Mode: ModeSealed, Keyset: KeysetID{1}}
	old := &Header{Params: params, Epoch: 1, Proof: []byte{1}}
	moved := &Header{Params: params, Epoch: 2, Proof: []byte{2}, Source: old.Source.child(params.Keyset, params.Suite, 1)}
	for _, c := range []struct {
		name    string
		header  *Header
		change  func(*Token)
		changed bool
		want    error
	}{
		{name: "its header", header: old, change: func(*Token) {}, changed: true},
		{name: "applied already", header: moved, change: func(*Token) {}},
		{name: "applied to another object", header: moved, change: func(k *Token) { k.ID[0]++ }, want: ErrTokenObject},
		{name: "applied in another keyset", header: moved, change: func(k *Token) { k.Keyset[0]++ }, want: ErrTokenObject},
		{name: "another header", header: old, change: func(k *Token) { k.Old[0]++ }, want: ErrTokenObject},
		{name: "another old epoch", header: old, change: func(k *Token) { k.From++ }, want: ErrTokenObject},
		{name: "invalid new header", header: old, change: func(k *Token) { k.Proof = nil }, want: ErrToken},
		{name: "another identity", header: old, change: func(k *Token) { k.ID[0]++ }, want: ErrToken},
		{name: "another keyset", header: old, change: func(k *Token) { k.Keyset[0]++ }, want: ErrToken},
		{name: "another suite", header: old, change: func(k *Token) { k.Suite = SuiteTAE3 }, want: ErrToken},
		{name: "another mode", header: old, change: func(k *Token) { k.Mode = ModeLayered }, want: ErrToken},
		{name: "other layers", header: old, change: func(k *Token) { k.Layers++ }, want: ErrToken},
	} {
		token := Token{Suite: params.Suite, Mode: params.Mode, Keyset: params.Keyset, From: 1, To: 2, Proof: moved.Proof}
		token.Old = old.Digest()
		token.ID = moved.ID()
		c.change(&token)
		_, changed, err := token.Apply(c.header)
		if changed != c.changed || !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, %v; want %v, %v", c.name, changed, err, c.changed, c.want)
		}
	}
}
