package volume_test

import (
	"context"
	"log"

	"github.com/tae/tae/client"
	"github.com/tae/tae/volume"
)

func Example() {
	ctx := context.Background()
	c, err := client.Open(ctx, client.WithConfigFile("client.yaml"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	keyset := c.Keyset("orders")

	if err := volume.Create(ctx, keyset, "disk.vol", volume.CreateOptions{Size: 1 << 30}); err != nil {
		log.Fatal(err)
	}
	v, err := volume.Open(ctx, keyset, "disk.vol", volume.Options{
		Author: func(key [32]byte) bool { return c.NameOf(key) == "shop" },
	})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := v.WriteAt([]byte("at any offset"), 12345); err != nil {
		log.Fatal(err)
	}
	if err := v.Close(); err != nil { // syncs
		log.Fatal(err)
	}
}
