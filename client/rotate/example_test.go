package rotate_test

import (
	"context"
	"fmt"
	"log"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/rotate"
)

func ExampleRun() {
	ctx := context.Background()
	c, err := client.Open(ctx, client.WithConfigFile("client.yaml"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	orders := c.Keyset("orders")

	report, err := rotate.Run(ctx, orders, rotate.Database("postgres://rotator@db/shop"), rotate.Options{
		Warn: func(err error) { log.Print(err) },
	})
	if err != nil {
		log.Fatal(err) // do not destroy the old epoch
	}
	fmt.Println(report.Rotated, "rotated; not covered:", report.NotCovered)
}
