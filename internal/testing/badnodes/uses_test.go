//go:build system

package badnodes

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	kmsapi "k8s.io/kms/apis/v2"
	_ "modernc.org/sqlite"

	"github.com/tae/tae/client"
	"github.com/tae/tae/column"
	"github.com/tae/tae/compute"
	"github.com/tae/tae/internal/agent/kms"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/volume"
)

// A use is one thing that programs do with a cluster.
type use struct {
	name    string
	callers int
	prepare preparation
}

// A preparation runs while all nodes are healthy, and returns what each caller does after the fault.
type preparation func(*testing.T, *cluster) (call func(caller int) error)

var uses = []use{
	{"messages", 8, messages},
	{"sealed files", 8, files("sealed", 1)},
	{"sealed files of format 2", 8, files("sealed", 2)},
	{"layered files", 8, files("layered", 1)},
	{"sealed pipes", 8, pipes("sealed")},
	{"layered pipes", 8, pipes("layered")},
	{"lattice pipes", 8, pipes("lattice")},
	{"recrypt pipes", 8, pipes("recrypt")},
	{"data keys", 8, dataKeys},
	{"columns", 3, columns},
	{"volumes", 3, volumes},
	{"computation", 2, computation},
	{"Kubernetes plugin", 8, plugin},
}

var aad = []byte("context")

func plaintextOf(caller int) []byte { return fmt.Appendf(nil, "%032d", caller) }

func same[T any](got, want T) error {
	if !reflect.DeepEqual(got, want) {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}

// roundTrips has all callers read one object from before the fault. Each then writes and reads its own.
func roundTrips[Object any](t *testing.T, write func([]byte) (Object, error), read func(Object) ([]byte, error)) func(int) error {
	check := func(object Object, want []byte) error {
		got, err := read(object)
		if err != nil {
			return err
		}
		return same(got, want)
	}
	shared, err := write(plaintextOf(-1))
	must.Succeed(t, err)

	return func(caller int) error {
		if err := check(shared, plaintextOf(-1)); err != nil {
			return fmt.Errorf("reading the shared object: %w", err)
		}
		own, err := write(plaintextOf(caller))
		if err != nil {
			return fmt.Errorf("writing: %w", err)
		}
		return check(own, plaintextOf(caller))
	}
}

func messages(t *testing.T, c *cluster) func(int) error {
	k := c.client(t).Keyset(keysetName)
	write := func(plaintext []byte) ([]byte, error) { return k.Encrypt(t.Context(), plaintext, aad) }
	read := func(object []byte) ([]byte, error) { return k.Decrypt(t.Context(), object, aad) }
	return roundTrips(t, write, read)
}

func streamReader(t *testing.T, k *client.Keyset) func([]byte) ([]byte, error) {
	return func(object []byte) ([]byte, error) {
		r, err := k.DecryptReader(t.Context(), bytes.NewReader(object), aad)
		if err != nil {
			return nil, err
		}
		defer r.Close()
		return io.ReadAll(r)
	}
}

func files(mode string, format int) preparation {
	return func(t *testing.T, c *cluster) func(int) error {
		k, err := c.client(t, client.WithFileFormat(format)).Keyset(keysetName).WithMode(mode)
		must.Succeed(t, err)
		dir := t.TempDir()

		write := func(plaintext []byte) ([]byte, error) {
			f, err := os.CreateTemp(dir, "")
			if err != nil {
				return nil, err
			}
			defer f.Close()
			if err := k.EncryptFile(t.Context(), f, bytes.NewReader(plaintext), aad); err != nil {
				return nil, err
			}
			return os.ReadFile(f.Name())
		}
		return roundTrips(t, write, streamReader(t, k))
	}
}

func pipes(mode string) preparation {
	return func(t *testing.T, c *cluster) func(int) error {
		k, err := c.client(t).Keyset(keysetName).WithMode(mode)
		must.Succeed(t, err)

		write := func(plaintext []byte) ([]byte, error) {
			var object bytes.Buffer
			w := k.EncryptWriter(t.Context(), &object, aad)
			_, err := w.Write(plaintext)
			err = errors.Join(err, w.Close())
			return object.Bytes(), err
		}
		return roundTrips(t, write, streamReader(t, k))
	}
}

func dataKeys(t *testing.T, c *cluster) func(int) error {
	k := c.client(t).Keyset(keysetName)
	return func(int) error {
		made, err := k.DataKey(t.Context(), 32, aad)
		if err != nil {
			return err
		}
		unwrapped, err := k.UnwrapDataKey(t.Context(), made.Wrapped, aad)
		if err != nil {
			return err
		}
		return same(unwrapped.ExposeKey(), made.ExposeKey())
	}
}

func columns(t *testing.T, c *cluster) func(int) error {
	db, err := sql.Open("sqlite", ":memory:")
	must.Succeed(t, err)
	t.Cleanup(func() { db.Close() })
	db.SetMaxOpenConns(1) // each connection would have its own database
	_, err = db.Exec("CREATE TABLE staff (id integer PRIMARY KEY, email text)")
	must.Succeed(t, err)

	config := column.Config{DB: db, Client: c.client(t), Table: "staff"}
	_, err = column.Encrypt(t.Context(), config, column.Migration{Column: "email", Type: column.Text, Index: column.Equal, DropPlaintext: true})
	must.Succeed(t, err)

	return func(caller int) error {
		staff, err := column.Open(t.Context(), config, "email")
		if err != nil {
			return err
		}
		email := fmt.Sprintf("%d@example.com", caller)
		if err := staff.Insert(t.Context(), column.Row{"id": caller, "email": email}); err != nil {
			return err
		}
		found, err := staff.Select(t.Context(), column.Query{Where: []column.Condition{{Column: "email", Op: column.Eq, Value: email}}})
		if err != nil {
			return err
		}
		return same(found.Rows, []column.Row{{"id": int64(caller), "email": email}})
	}
}

func volumes(t *testing.T, c *cluster) func(int) error {
	k := c.client(t).Keyset(keysetName)
	dir := t.TempDir()

	write := func(plaintext []byte) (string, error) {
		path := filepath.Join(dir, string(plaintext))
		if err := volume.Create(t.Context(), k, path, volume.CreateOptions{Size: int64(len(plaintext)), Sparse: true}); err != nil {
			return "", err
		}
		v, err := volume.Open(t.Context(), k, path, volume.Options{})
		if err != nil {
			return "", err
		}
		_, err = v.WriteAt(plaintext, 0)
		return path, errors.Join(err, v.Close())
	}
	read := func(path string) ([]byte, error) {
		v, err := volume.Open(t.Context(), k, path, volume.Options{ReadOnly: true})
		if err != nil {
			return nil, err
		}
		defer v.Close()
		return io.ReadAll(io.NewSectionReader(v, 0, v.Size()))
	}
	return roundTrips(t, write, read)
}

func totalOfPrices(t *testing.T) (*compute.Dataset, *compute.Formula) {
	const file = "keyset: %s\nmin_rows: 2\ntables: [{name: prices, source: %q, columns: [price 0 500]}]\n"
	dataset, err := compute.ParseDataset(fmt.Appendf(nil, file, keysetName, publicOf(clientName)))
	must.Succeed(t, err)
	formula, err := dataset.ParseFormula([]byte("total = sum(price)"))
	must.Succeed(t, err)
	return dataset, formula
}

func computation(t *testing.T, c *cluster) func(int) error {
	if testing.Short() {
		t.Skip("ring arithmetic is slow under the race detector")
	}
	cl := c.client(t)
	dataset, formula := totalOfPrices(t)

	return func(caller int) error {
		var file bytes.Buffer
		rows := &compute.Rows{Table: "prices", IDs: []string{"a", "b"}, Columns: map[string][]int64{"price": {100, int64(caller)}}}
		if _, err := compute.Encrypt(t.Context(), cl, &file, dataset, "may", rows); err != nil {
			return err
		}
		table, err := compute.OpenTable(bytes.NewReader(file.Bytes()), int64(file.Len()))
		if err != nil {
			return err
		}
		result, err := compute.Run(t.Context(), cl, formula, []*compute.Table{table}, compute.RunOptions{})
		if err != nil {
			return err
		}
		return same(result.Values["total"], []int64{100 + int64(caller)})
	}
}

func plugin(t *testing.T, c *cluster) func(int) error {
	p := &kms.Plugin{Keyset: c.client(t).Keyset(keysetName), Log: slog.New(slog.DiscardHandler)}

	write := func(seed []byte) (*kmsapi.EncryptResponse, error) {
		status, err := p.Status(t.Context(), nil)
		if err != nil {
			return nil, err
		}
		if err := same(status.Healthz, "ok"); err != nil {
			return nil, err
		}
		return p.Encrypt(t.Context(), &kmsapi.EncryptRequest{Plaintext: seed})
	}
	read := func(stored *kmsapi.EncryptResponse) ([]byte, error) {
		r, err := p.Decrypt(t.Context(), &kmsapi.DecryptRequest{Ciphertext: stored.Ciphertext, KeyId: stored.KeyId, Annotations: stored.Annotations})
		return r.GetPlaintext(), err
	}
	return roundTrips(t, write, read)
}
