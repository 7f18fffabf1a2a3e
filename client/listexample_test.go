package client_test

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"log"
	"time"

	"github.com/tae/tae/client"
)

// An owner and a storage party rotate a store between them. The buffers stand for their connection.
func ExampleKeyset_IssueTokens() {
	ctx := context.Background()
	c, cluster, end := open()
	defer end()
	owner, store := c.Keyset("orders"), new(client.MemoryStore)
	object, err := owner.Encrypt(ctx, []byte("4 pallets to Lyon"), nil)
	if err != nil {
		log.Fatal(err)
	}
	store.Put("order-1", object)
	cluster.Rotate("orders") // the operators make epoch 2

	// Each step does its work while its results are read.
	show := func(results iter.Seq2[client.Rotated, error]) {
		for r, err := range results {
			if err != nil {
				log.Fatal(err)
			}
			fmt.Println(r.Name, r.State, r.Err)
		}
	}
	var headers, tokens bytes.Buffer
	var o client.RotateOptions
	show(client.ListHeaders(ctx, &headers, store, o))             // storage party
	show(owner.IssueTokens(ctx, &tokens, &headers, time.Hour, o)) // owner
	show(client.ApplyTokens(ctx, store, &tokens, o))              // storage party

	// Only a new header list shows the owner that the tokens were applied.
	show(client.ListHeaders(ctx, &headers, store, o))
	show(owner.IssueTokens(ctx, nil, &headers, 0, client.RotateOptions{DryRun: true}))
	// Output:
	// order-1 listed <nil>
	// order-1 token <nil>
	// order-1 moved <nil>
	// order-1 listed <nil>
	// order-1 current <nil>
}
