package protocol_test

import (
	"fmt"
	"log"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

var (
	fixedKeyset = protocol.FixedKeyset
	fixedEpochs = protocol.FixedEpochs
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Under TAE1, nodes 1 and 2 encrypt a message, and nodes 2 and 3 decrypt it.
func Example_tae1() {
	cert, nodes, author := fixedKeyset(protocol.SuiteTAE1) // test keys; real ones come from package keygen
	caller := protocol.Caller{Key: author.Key}

	encryption, err := protocol.EncryptMessages(cert, author, []protocol.Message{{Plaintext: []byte("my secret")}})
	check(err)
	defer encryption.Wipe()
	writers := dprf.SetOf(1, 2)
	writing, err := encryption.Round(writers, false)
	check(err)
	for _, i := range writers.Nodes() {
		check(writing.Add(i, nodes[i].Handle(caller, writing.Request(i))))
	}
	check(writing.Finish())

	header, body, err := protocol.ParseHeader(encryption.Objects()[0])
	check(err)
	decryption, err := protocol.NewDecryption(cert, []*protocol.Header{header})
	check(err)
	readers := dprf.SetOf(2, 3)
	reading, err := decryption.Round(readers, false)
	check(err)
	for _, i := range readers.Nodes() {
		check(reading.Add(i, nodes[i].Handle(caller, reading.Request())))
	}
	opened, err := reading.Unmask(0)
	check(err)
	defer opened.Wipe()
	plaintext, _, err := opened.Message(body, nil)
	check(err)
	fmt.Printf("%s\n", plaintext)
	// Output: my secret
}

// Under TAE3, the client also verifies the proof in each response.
func Example_tae3() {
	cert, nodes, author := fixedKeyset(protocol.SuiteTAE3) // test keys; real ones come from package keygen
	caller := protocol.Caller{Key: author.Key}

	encryption, err := protocol.EncryptMessages(cert, author, []protocol.Message{{Plaintext: []byte("my secret")}})
	check(err)
	defer encryption.Wipe()
	writers := dprf.SetOf(1, 2)
	writing, err := encryption.VerifiedRound(writers)
	check(err)
	for _, i := range writers.Nodes() {
		check(writing.Add(i, nodes[i].Handle(caller, writing.Request(i))))
	}

	header, body, err := protocol.ParseHeader(encryption.Objects()[0])
	check(err)
	decryption, err := protocol.NewDecryption(cert, []*protocol.Header{header})
	check(err)
	readers := dprf.SetOf(2, 3)
	reading, err := decryption.VerifiedRound(readers, true)
	check(err)
	for _, i := range readers.Nodes() {
		check(reading.Add(i, nodes[i].Handle(caller, reading.Request())))
	}
	opened, err := reading.Unmask(0)
	check(err)
	defer opened.Wipe()
	plaintext, _, err := opened.Message(body, nil)
	check(err)
	fmt.Printf("%s\n", plaintext)
	// Output: my secret
}

// Under TAE1, nodes 1 and 2 issue an update token from an object's header, and its storage applies it.
func ExampleToken_tae1() {
	from, to, nodes, author, object := fixedEpochs(protocol.SuiteTAE1) // test keys, and an object of epoch 1
	caller := protocol.Caller{Key: author.Key}
	header, _, err := protocol.ParseHeader(object)
	check(err)

	rotation, err := protocol.NewRotation(from, to, author, []*protocol.Header{header})
	check(err)
	defer rotation.Wipe()
	issuers := dprf.SetOf(1, 2)
	round, err := rotation.Round(issuers, false)
	check(err)
	for _, i := range issuers.Nodes() {
		check(round.Add(i, nodes[i].Handle(caller, round.Request())))
	}
	results, err := round.Finish()
	check(err)
	check(results[0].Err)
	token := results[0].Token

	rotated, _, err := token.Apply(header) // needs neither a key nor a node
	check(err)
	fmt.Println("epoch", header.Epoch, "to", rotated.Epoch)
	// Output: epoch 1 to 2
}

// Under TAE3, each node also proves its part of the token.
func ExampleToken_tae3() {
	from, to, nodes, author, object := fixedEpochs(protocol.SuiteTAE3) // test keys, and an object of epoch 1
	caller := protocol.Caller{Key: author.Key}
	header, _, err := protocol.ParseHeader(object)
	check(err)

	rotation, err := protocol.NewRotation(from, to, author, []*protocol.Header{header})
	check(err)
	defer rotation.Wipe()
	issuers := dprf.SetOf(1, 2)
	round, err := rotation.VerifiedRound(issuers)
	check(err)
	for _, i := range issuers.Nodes() {
		check(round.Add(i, nodes[i].Handle(caller, round.Request())))
	}
	token := round.Tokens()[0]

	rotated, _, err := token.Apply(header) // needs neither a key nor a node
	check(err)
	fmt.Println("epoch", header.Epoch, "to", rotated.Epoch)
	// Output: epoch 1 to 2
}
