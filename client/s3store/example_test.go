package s3store_test

import (
	"context"
	"log"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/s3store"
)

func Example() {
	ctx := context.Background()
	cl, err := client.Open(ctx, client.WithConfigFile("client.yaml"))
	if err != nil {
		log.Fatal(err)
	}
	defer cl.Close()
	store, err := s3store.New(ctx, s3store.Config{
		Endpoint: "https://s3.example", Credentials: credentials.NewEnvAWS(), Bucket: "backups", Prefix: "daily/",
	})
	if err != nil {
		log.Fatal(err)
	}
	for object, err := range cl.Keyset("orders").Rotate(ctx, store, client.RotateOptions{}) {
		if err != nil {
			log.Fatal(err)
		}
		if object.Err != nil {
			log.Printf("%q: %s: %v", object.Name, object.State, object.Err)
		}
	}
}
