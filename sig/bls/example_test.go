package bls_test

import (
	"fmt"
	"log"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/sig/bls"
)

// Nodes 1 and 3 sign with their shares, and the combination verifies under the shared key.
func Example() {
	// Node i has the value at i of a line whose value at 0 is the key. Real shares come from package dkg,
	// where nobody knows the line.
	shareAt := func(i int) *bls.KeyShare {
		encoded, err := new(bls.Scalar).SetInt64(int64(7 + 5*i)).MarshalBinary()
		if err != nil {
			log.Fatal(err)
		}
		share, err := bls.NewKeyShare(dprf.NewSecret(encoded))
		if err != nil {
			log.Fatal(err)
		}
		return share
	}
	encodedKey := shareAt(0).Public()
	key, err := bls.ParsePublicKey(encodedKey[:])
	if err != nil {
		log.Fatal(err)
	}

	signers := []int{1, 3}
	var partials [][]byte
	for _, node := range signers {
		partial, err := shareAt(node).Sign([]byte("a message"))
		if err != nil {
			log.Fatal(err)
		}
		encoded := partial.Bytes()
		partials = append(partials, encoded[:])
	}

	signature, err := bls.Combine(signers, partials)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(key.Verify([]byte("a message"), signature), key.Verify([]byte("another"), signature))
	// Output: true false
}
