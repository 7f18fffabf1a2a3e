package sqlstore_test

import (
	"context"
	"database/sql"
	"log"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/sqlstore"
)

func Example() {
	ctx := context.Background()
	cl, err := client.Open(ctx, client.WithConfigFile("client.yaml"))
	if err != nil {
		log.Fatal(err)
	}
	defer cl.Close()
	db, err := sql.Open("pgx", "postgres://rotator@db.example/app")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	db.SetMaxIdleConns(5)

	store, err := sqlstore.New(ctx, db, sqlstore.Config{Table: "users", Column: "ssn"})
	if err != nil {
		log.Fatal(err)
	}
	for row, err := range cl.Keyset("orders").Rotate(ctx, store, client.RotateOptions{}) {
		if err != nil {
			log.Fatal(err)
		}
		if row.Err != nil {
			log.Printf("row %s: %s: %v", row.Name, row.State, row.Err)
		}
	}
}
