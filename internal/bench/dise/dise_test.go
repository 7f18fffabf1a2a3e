package dise

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/tae/tae/dprf"
)

func run(c *Client, nodes []*Node, b *Batch, change func(node int, answer []byte)) ([][]byte, error) {
	answers := map[int][]byte{}
	for _, node := range b.quorum.Nodes() {
		a := nodes[node].Handle(b.self, b.Request())
		change(node, a)
		answers[node] = a
	}
	return c.Finish(b, answers)
}

func setup(t *testing.T, p dprf.Params) (*Client, []*Node) {
	t.Helper()
	seed := [32]byte{1}
	c, err := NewClient(&seed, p)
	if err != nil {
		t.Fatal(err)
	}
	nodes := make([]*Node, p.N+1)
	for i := 1; i <= p.N; i++ {
		if nodes[i], err = NewNode(&seed, p, i); err != nil {
			t.Fatal(err)
		}
	}
	return c, nodes
}

func honest(int, []byte) {}

// What one quorum encrypts another decrypts; a changed bit of an object or, under DiSE2,
// of an answer is noticed.
func TestRoundTrip(t *testing.T) {
	for _, p := range []dprf.Params{{N: 3, T: 2}, {N: 5, T: 3}} {
		c, nodes := setup(t, p)
		first, last := dprf.Set(1<<p.T-1), dprf.Set(1<<p.N-1)&^(1<<(p.N-p.T)-1)
		for _, s := range []Scheme{DiSE1, DiSE2} {
			t.Run(fmt.Sprintf("%d,%d/%d", p.N, p.T, s), func(t *testing.T) {
				messages := [][]byte{nil, []byte("a short one"), bytes.Repeat([]byte{7}, 4000)}
				j := [32]byte{9}
				objects, err := run(c, nodes, Encrypt(s, first, j, messages), honest)
				if err != nil {
					t.Fatal(err)
				}
				b, err := Decrypt(s, last, objects)
				if err != nil {
					t.Fatal(err)
				}
				got, err := run(c, nodes, b, honest)
				if err != nil {
					t.Fatal(err)
				}
				for i := range messages {
					if !bytes.Equal(got[i], messages[i]) {
						t.Errorf("message %d is %q", i, got[i])
					}
				}
				objects[1][70] ^= 1
				if b, err = Decrypt(s, last, objects); err != nil {
					t.Fatal(err)
				}
				if _, err := run(c, nodes, b, honest); !errors.Is(err, ErrOpen) {
					t.Errorf("a changed object: %v", err)
				}
				lie := func(node int, a []byte) { a[0] ^= 1 }
				_, err = run(c, nodes, Encrypt(s, first, j, messages), lie)
				if (err != nil) != (s == DiSE2) {
					t.Errorf("a lie while encrypting: %v", err)
				}
			})
		}
	}
}
