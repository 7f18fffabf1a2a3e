//go:build system && integration && unix

package rotation

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
)

// threeStores is an application that writes each value to a directory, a table and a bucket.
type threeStores struct {
	e2e.RetireSite
	keyset *client.Keyset
	db     *sql.DB
	bucket s3test.Server
	copies [][]byte // as first written
}

func (a *threeStores) put() {
	id := len(a.copies)
	object, err := a.keyset.Encrypt(a.Context(), fmt.Append(nil, id), nil)
	a.Check(err)
	a.Write("new", string(object))
	a.Check(os.Rename(a.Path("new"), a.Path(fmt.Sprint("data/", id))))
	sqltest.Exec(a.T, a.db, "INSERT INTO orders VALUES ($1, $2)", id, object)
	a.bucket.Put(a.T, fmt.Sprint("daily/", id), object, minio.PutObjectOptions{})
	a.copies = append(a.copies, object)
}

// writeUntil keeps writing until n1 has an epoch that matches.
func (a *threeStores) writeUntil(what string, match func(admin.KeysetInfo) bool) {
	a.Await(what, func() bool {
		a.put()
		time.Sleep(time.Duration(len(a.copies)) * 40 * time.Millisecond) // so that a pass stays shorter than an epoch
		status, err := admin.Status(a.Context(), a.Path("c/n1"))
		a.Check(err)
		return len(admin.Names(status.Keysets, match)) > 0
	})
}

func TestIntegrationUnattendedCycles(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	const first, last = 2, 6 // the epochs that end without any command
	postgres, weed := sqltest.StartPostgres(t), s3test.StartSeaweed(t)
	s, queue := e2e.NewRetireSite(t, 3, 2), postgres.NewDatabase(t)
	cl, err := client.Open(t.Context(), client.WithConfigFile(s.C.ClientConfig()))
	s.Check(err)
	defer cl.Close()
	app := &threeStores{RetireSite: s, keyset: cl.Keyset("default"), db: sqltest.Open(t, postgres.URL), bucket: weed.Server}
	sqltest.Exec(t, app.db, "CREATE TABLE orders (id int PRIMARY KEY, card bytea)")
	app.put()
	s.Write("stores.yaml", e2e.FilesInventory+fmt.Sprintf(`- {name: shop, db: %q}
- {name: backups, s3: "s3://%s/daily/", endpoint: %q}
- {name: later, s3: "s3://%[2]s/weekly/", endpoint: %[3]q, may_be_empty: true}
`, postgres.URL, s3test.Bucket, weed.Endpoint))

	// The first rotation is manual and goes through the queue.
	e2e.NewEpoch(t, s.C, "default")
	worker := s.Client("rotate worker --allow-store data --endpoint " + weed.Endpoint + " --queue " + queue)
	if out := s.Client("rotate --stores stores.yaml --json --queue "+queue).Expect(0, ""); strings.Count(out, `"rotated":1`) != 3 {
		t.Fatal(out, worker.Printed())
	}
	s.Configure("rotation: {period: 4s, destroy_after: 2s, reporters: [dev]}")

	const watch = "rotate --stores stores.yaml --watch --interval 1s"
	rotator := s.Client(watch)
	defer func() { t.Log(rotator.Printed()) }()
	for epoch := uint16(first); epoch <= last; epoch++ {
		app.writeUntil(fmt.Sprint("epoch ", epoch+1), func(k admin.KeysetInfo) bool { return k.Epoch > epoch && k.Serving })
		switch epoch {
		case 3:
			s.Check(rotator.Process.Kill())
			rotator = s.Client(watch)
		case 4:
			s.C.KillNode(3)
			s.Resume(3)
		}
		app.writeUntil(fmt.Sprint("the end of epoch ", epoch), func(k admin.KeysetInfo) bool {
			return k.Epoch == epoch && k.Kind == keystate.Destroyed
		})
	}
	s.Check(rotator.Process.Kill())

	lost := 0
	for id, old := range app.copies {
		for _, object := range [][]byte{
			[]byte(s.Read(fmt.Sprint("data/", id))),
			sqltest.Value[[]byte](t, app.db, "SELECT card FROM orders WHERE id = $1", id),
			weed.Get(t, fmt.Sprint("daily/", id)),
		} {
			if got, err := app.keyset.Decrypt(t.Context(), object, nil); err != nil || string(got) != fmt.Sprint(id) {
				t.Fatalf("value %d: %v", id, err)
			}
		}
		info, err := client.Inspect(bytes.NewReader(old))
		if s.Check(err); info.Epoch <= last {
			lost++
			if _, err := app.keyset.Decrypt(t.Context(), old, nil); !errors.Is(err, client.ErrEpoch) {
				t.Fatalf("a copy from epoch %d: %v", info.Epoch, err)
			}
		}
	}
	t.Logf("%d values in three stores decrypt, and %d old copies do not", len(app.copies), lost)
	log := s.Read("c/n1/audit/audit-00000001.jsonl")
	if scheduled, retired := strings.Count(log, `"schedule-destroy"`), strings.Count(log, `"complete"`)-1; scheduled == 0 || scheduled > retired {
		t.Errorf("the audit log has %d schedules for %d retired epochs", scheduled, retired)
	}
}
