// This program runs the protocol without the SDK and without tae-node. Three nodes generate keys
// without a dealer. A different pair of them then serves the encryption of a message, its rotation
// with an update token, and its decryption. It does so under both suites:
//
//	go run github.com/tae/tae/examples/protocol
//
// It uses only public names, so you can copy it into your own module. It is meant for study: its
// nodes store nothing and serve everybody, and its client neither retries nor compares the responses
// of tae1. Applications use package client.
package main

import (
	"fmt"
	"log"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
)

func main() {
	run(protocol.SuiteTAE1)
	run(protocol.SuiteTAE3)
}

func run(suite protocol.Suite) {
	network := netsim.New(1)
	nodes := newCluster(network, suite, 3, 2)
	app := newClient(network)

	first := nodes.nextEpoch()
	header, body, err := protocol.ParseHeader(app.encrypt(dprf.SetOf(1, 2), first, []byte("my secret")))
	check(err)
	fmt.Printf("%v: nodes 1 and 2 encrypted in epoch %d\n", suite, header.Epoch)

	// The storage applies the token, for which it needs neither a key nor a node. The body of a
	// message stays as it is.
	second := nodes.nextEpoch()
	token := app.issueToken(dprf.SetOf(1, 3), first, second, header)
	header, _, err = token.Apply(header)
	check(err)
	fmt.Printf("%v: nodes 1 and 3 rotated to epoch %d\n", suite, header.Epoch)

	network.Crash(1)
	plaintext := app.decrypt(dprf.SetOf(2, 3), second, header, body)
	fmt.Printf("%v: nodes 2 and 3 decrypted %q\n", suite, plaintext)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
