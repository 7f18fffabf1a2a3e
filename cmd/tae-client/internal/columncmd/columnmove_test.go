package columncmd

import (
	"errors"
	"testing"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/testing/keysettest"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// The cells are in "cells" and the index key is in "keys". --also-decrypt lists both, but
// --keyset or --index-keyset names one that the column has left.
func TestMoveLeavesThePartWithoutADestination(t *testing.T) {
	cluster := taetest.NewCluster(t, 3, 2)
	keysettest.Add(cluster, 3, []string{"app"}, "cells", "keys", "next")
	cl, db := cluster.Client("app"), sqltest.Open(t, sqltest.SQLite(t))
	sqltest.Exec(t, db, "CREATE TABLE staff (id integer PRIMARY KEY, pay integer); INSERT INTO staff VALUES (1, 5)")
	config := column.Config{DB: db, Client: cl, Table: "staff", Keyset: cl.Keyset("cells"), IndexKeyset: cl.Keyset("keys")}
	if _, err := column.Encrypt(t.Context(), config, column.Migration{Column: "pay", Type: column.Int, DropPlaintext: true}); err != nil {
		t.Fatal(err)
	}
	move := func(keyset, indexKeyset, to, toIndex string) (int64, error) {
		m := &columnMove{toKeyset: to, toIndexKeyset: toIndex}
		m.columnFlags = &columnFlags{global: &app.Global{Keyset: keyset, AlsoDecrypt: app.KeysetList{"cells", "keys"}}, indexKeyset: indexKeyset}
		return m.move(t.Context(), config, column.Migration{Column: "pay"})
	}

	if moved, err := move("default", "keys", "", "next"); !errors.Is(err, protocol.ErrOtherKeyset) {
		t.Fatalf("without --to-keyset: %d cells moved, %v", moved, err)
	}
	if moved, err := move("cells", "default", "next", ""); !errors.Is(err, protocol.ErrOtherKeyset) {
		t.Fatalf("without --to-index-keyset: %d cells moved, %v", moved, err)
	}
	if moved, err := move("default", "default", "next", "next"); moved != 1 || err != nil {
		t.Errorf("with both: %d cells moved, %v", moved, err)
	}
}
