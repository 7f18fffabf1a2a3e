package protocol

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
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

// storedTokens returns the tokens of the vectors, which have version 1.
func storedTokens(t testing.TB) (tokens [][]byte) {
	var texts []any
	for _, v := range append(loadVectors(t, "rotate"), loadVectors3(t, "rotate")...) {
		texts = append(texts, v["tokens"].([]any)...)
	}
	for _, move := range movesOfVectors(append(loadVectors(t, "layered"), loadVectors(t, "ring")...)) {
		texts = append(texts, move["token"])
	}
	for _, text := range texts {
		if text := text.(string); !strings.HasPrefix(text, "sha256:") { // a long one is stored as its hash
			b, err := hex.DecodeString(text)
			if err != nil {
				t.Fatal(err)
			}
			tokens = append(tokens, b)
		}
	}
	return tokens
}

// withChecksum turns version 1 into version 2, by the specification alone.
func withChecksum(token []byte) []byte {
	fields := slices.Concat([]byte("TAET\x02"), token[5:])
	sum := refH("tae/v1/token-checksum", refVar(fields))
	return append(fields, sum[:]...)
}

// No changed bit and no truncation of a version 2 token is accepted. The control is version 1.
func TestGameTokenChecksum(t *testing.T) {
	accepted := func(token []byte) (count int) {
		for bit := range 8 * len(token) {
			changed := bytes.Clone(token)
			changed[bit/8] ^= 1 << (bit % 8)
			if _, err := ParseToken(changed); err == nil {
				count++
			}
		}
		for size := range token {
			if _, err := ParseToken(token[:size]); err == nil {
				count++
			}
		}
		return count
	}
	for _, plain := range storedTokens(t) {
		checked := withChecksum(plain)
		token, err := ParseToken(checked)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(token.Append(nil), plain) || !bytes.Equal(token.AppendChecked([]byte("x"))[1:], checked) {
			t.Errorf("%v: the encodings differ from the specification", token.Mode)
		}
		if got := accepted(checked); got != 0 {
			t.Errorf("%v: got %d damaged tokens accepted, want 0", token.Mode, got)
		}
		if accepted(plain) == 0 {
			t.Errorf("%v: the control detects all damage", token.Mode)
		}
	}
}
