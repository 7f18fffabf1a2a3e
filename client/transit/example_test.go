package transit_test

import (
	"context"
	"fmt"
	"log"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/transit"
)

func Example() {
	ctx := context.Background()
	c, err := client.Open(ctx, client.WithConfigFile("client.yaml"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	orders := c.Keyset("orders")

	// The agent's callers use /v1/transit/decrypt/orders with "context": "ZXU=".
	eu := transit.Binding{Context: []byte("eu")}
	value, err := transit.Encrypt(ctx, orders, []byte("4 pallets to Lyon"), eu)
	if err != nil {
		log.Fatal(err)
	}
	plaintext, err := transit.Decrypt(ctx, orders, value, eu)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s holds %q\n", value, plaintext)
}
