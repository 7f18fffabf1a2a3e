package recrypt

import (
	"bytes"
	"crypto/sha256"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

func seedOf(s string) *[32]byte {
	h := sha256.Sum256([]byte(s))
	return &h
}

func elementOf(seeds ...string) *Element {
	e := NewElement()
	for _, seed := range seeds {
		e.AddSeed(seedOf(seed))
	}
	return e
}

// Elements are a group, and bodies move by differences of them; chunks are numbered on.
func TestElement(t *testing.T) {
	testtier.Slow(t)
	a, b := elementOf("1", "2", "3"), elementOf("3", "1")
	if !b.AddEncoded(elementOf("2").Append(nil)) || !bytes.Equal(a.Append(nil), b.Append(nil)) {
		t.Fatal("sums differ")
	}
	before := b.Append(nil)
	if b.AddEncoded(bytes.Repeat([]byte{0xff}, 32)) || b.AddEncoded(before[1:]) || !bytes.Equal(b.Append(nil), before) {
		t.Error("a malformed element is added")
	}
	m := make([]byte, ChunkPlain+2*GroupPlain)
	for i := range m {
		m[i] = byte(7*i + 1)
	}
	size := ChunkBody + 2*GroupBody
	whole, parts, coded := make([]byte, size), make([]byte, size), make([]byte, size)
	Encode(coded, m)
	a.Encrypt(whole, coded, 0)
	b.Encrypt(parts, coded[:ChunkBody], 0)
	b.Encrypt(parts[ChunkBody:], coded[ChunkBody:], 1)
	if !bytes.Equal(whole, parts) {
		t.Fatal("chunks differ from the whole")
	}
	d := elementOf("4")
	d.SubSeed(seedOf("2"))
	if !d.Update(whole, whole, 0) {
		t.Fatal("refused")
	}
	got := make([]byte, size)
	if !elementOf("1", "3", "4").Decrypt(got, whole, 0) || !bytes.Equal(got, coded) {
		t.Error("does not open after an update")
	}
	if text, ok := Decode(got); !ok || !bytes.Equal(text, m) {
		t.Error("another message")
	}
	if got = got[:size]; !a.Decrypt(got, whole, 0) || bytes.Equal(got, coded) {
		t.Error("opens with the key before")
	}
	if _, ok := Decode(got); ok {
		t.Error("random elements hold a message")
	}
	copy(whole, bytes.Repeat([]byte{0xff}, 32))
	if d.Update(whole, whole, 0) || d.Decrypt(got, whole, 0) {
		t.Error("what is no group element is accepted")
	}
	a.Wipe()
	if !bytes.Equal(a.Append(nil), make([]byte, 32)) {
		t.Error("the element survives Wipe")
	}
}
