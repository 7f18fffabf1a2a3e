package protocol

import (
	"log"
	"testing"
)

// exampleTest has the methods of testing.TB that a fixed cluster needs.
type exampleTest struct{ testing.TB }

func (exampleTest) Helper()           {}
func (exampleTest) Fatal(args ...any) { log.Fatal(args...) }

// FixedKeyset gives the examples a keyset of 2 of 3, its servers by node number, and a client.
func FixedKeyset(suite Suite) (*Certificate, []*Server, *Author) {
	c := fixedCluster(exampleTest{}, 3, 2)
	if suite == SuiteTAE3 {
		c = fixedCluster3(exampleTest{}, 3, 2, "example").testCluster
	}
	return c.cert, c.servers, &Author{Key: c.author.Key, KeyHash: HashPrivateKey(c.private)}
}

// FixedEpochs is FixedKeyset with a second epoch, and with an object of the first.
func FixedEpochs(suite Suite) (from, to *Certificate, nodes []*Server, author *Author, object []byte) {
	t, plaintext := exampleTest{}, []byte("my secret")
	from, _, author = FixedKeyset(suite)
	if suite == SuiteTAE3 {
		c := fixedCluster3(t, 3, 2, "example")
		_, objects := c.make3(t, new([32]byte), new([32]byte), Message{Plaintext: plaintext})
		next := c.later3(t, 2)
		return from, next.cert, next.servers, author, objects[0]
	}
	c := fixedCluster(t, 3, 2)
	next := c.later(t, 2)
	return from, next.cert, next.servers, author, c.sealWith(refRules{}, fixed("rho")[:30], fixed("b"), author.Key[:], 1, plaintext, nil).object
}
