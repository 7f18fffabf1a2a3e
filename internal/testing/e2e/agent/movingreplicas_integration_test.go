//go:build system && integration

package agent

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/transit"
	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/sqltest"
)

// The sizes of the initial data. Replicas add objects with higher numbers.
const (
	shopFiles = 60
	shopRows  = 1500
)

// shopData is the stores of docs/moving.md. Each holds shopText(id) under a number id.
type shopData struct {
	ctx       context.Context
	invoices  string
	bucket    s3test.Server
	databases []*sql.DB // PostgreSQL and SQLite, each with the table customers; the latter has orders

	lastID atomic.Int64
	mu     sync.Mutex
	added  []int // complete in all stores
}

func shopText(id int) string { return fmt.Sprint(id, "@shop.test") }

func orderBinding(id int) []byte { return fmt.Appendf(nil, "orders/%d/address", id) }

func newShopData(s *movingSite, bucket s3test.Server) *shopData {
	d := &shopData{ctx: s.Ctx, invoices: s.Home("invoices"), bucket: bucket}
	d.lastID.Store(shopRows)
	for _, url := range s.databases {
		db := sqltest.Open(s, url)
		d.databases = append(d.databases, db)
		sqltest.Exec(s, db, fmt.Sprintf(`CREATE TABLE customers (id integer PRIMARY KEY, email text UNIQUE);
			WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < %d) INSERT INTO customers SELECT i, i || '@shop.test' FROM n`, shopRows))
		s.Shell("shop", "tae-client column encrypt --db '"+url+"' --table customers --column email --type text --index equal --generation 1 --guard --drop-plaintext")
	}
	sqltest.Exec(s, d.databases[1], "PRAGMA journal_mode = WAL")
	sqltest.Exec(s, d.databases[1], "CREATE TABLE orders (id integer PRIMARY KEY, address text)")
	cl, err := client.Open(s.Ctx, client.WithConfigFile(filepath.Join(s.Home("shop"), "client.yaml")))
	e2e.OrFatal(s.T, err)
	defer cl.Close()
	var tuples []string
	for id := 1; id <= shopRows; id++ {
		value, err := transit.Encrypt(s.Ctx, cl.Keyset("orders"), []byte(shopText(id)), transit.Binding{AssociatedData: orderBinding(id)})
		e2e.OrFatal(s.T, err)
		tuples = append(tuples, fmt.Sprintf("(%d, '%s')", id, value))
		if id <= shopFiles {
			e2e.OrFatal(s.T, d.storeFile(cl.Keyset("orders"), id))
		}
	}
	sqltest.Exec(s, d.databases[1], "INSERT INTO orders VALUES "+strings.Join(tuples, ", "))
	return d
}

func fileName(id int) string { return fmt.Sprintf("%06d.tae", id) }

func (d *shopData) file(id int) ([]byte, error) {
	return os.ReadFile(filepath.Join(d.invoices, fileName(id)))
}

func (d *shopData) upload(id int) ([]byte, error) {
	body, _, _, err := d.bucket.API.GetObject(d.ctx, s3test.Bucket, fileName(id), minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

// storeFile writes an object to the directory and to the bucket.
func (d *shopData) storeFile(k *client.Keyset, id int) error {
	var object bytes.Buffer
	w := k.EncryptWriter(d.ctx, &object, nil)
	_, err := io.WriteString(w, shopText(id))
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	draft := filepath.Join(d.invoices, "..", fileName(id))
	_, err = d.bucket.API.Client.PutObject(d.ctx, s3test.Bucket, fileName(id), bytes.NewReader(object.Bytes()), int64(object.Len()),
		minio.PutObjectOptions{DisableContentSha256: true})
	return errors.Join(err, os.WriteFile(draft, object.Bytes(), 0o600), os.Rename(draft, filepath.Join(d.invoices, fileName(id))))
}

func (d *shopData) allRows() (ids []int) {
	for id := 1; id <= shopRows; id++ {
		ids = append(ids, id)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return append(ids, d.added...)
}

// A shopReplica uses its agent for transit values and columns, and the SDK for files and the bucket.
type shopReplica struct {
	*shopData
	machine string
	rounds  atomic.Int64

	mu     sync.Mutex // held during a round, as a load balancer would drain it
	http   *http.Client
	keyset *client.Keyset
	close  func()
	seen   int // how many of the added items it has read
}

// shopReplicas read and write until they are stopped. A failed request fails the test.
type shopReplicas struct {
	site     *movingSite
	replicas []*shopReplica
	stop     func()
}

func startShopReplicas(s *movingSite, command string) *shopReplicas {
	ctx, cancel := context.WithCancel(s.Ctx)
	var group sync.WaitGroup
	app := &shopReplicas{site: s, stop: func() { cancel(); group.Wait() }}
	for i := range 2 {
		r := &shopReplica{shopData: s.shop, machine: fmt.Sprint("replica", i+1), close: func() {}}
		s.Shell(r.machine, "cp ../shop/client.* ../shop/cluster.yaml .")
		app.launch(r, command)
		app.replicas = append(app.replicas, r)
		group.Go(func() {
			for random := rand.New(rand.NewPCG(1, uint64(i))); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				if err := r.round(random); err != nil && s.Ctx.Err() == nil {
					s.Errorf("%s: %v", r.machine, err)
					cancel()
				}
			}
		})
	}
	s.Cleanup(func() {
		app.stop()
		for _, r := range app.replicas {
			r.close()
		}
	})
	return app
}

var keyKeysets = regexp.MustCompile(`--key-keysets orders=(\S+)`)

// launch starts a replica with the keysets of an agent's command line, in place of its predecessor.
func (app *shopReplicas) launch(r *shopReplica, command string) {
	s := app.site
	r.mu.Lock()
	defer r.mu.Unlock()
	r.close()
	stopAgent := s.background(r.machine, strings.TrimSuffix(command, " &\n"))
	s.Await(r.machine, "test -S transit.sock")
	cl, err := client.Open(s.Ctx, client.WithConfigFile(filepath.Join(s.Home(r.machine), "client.yaml")))
	e2e.OrFatal(s.T, err)
	names := []string{"orders"}
	if match := keyKeysets.FindStringSubmatch(command); match != nil {
		names = strings.Split(match[1], ",")
	}
	socket := filepath.Join(s.Home(r.machine), "transit.sock")
	r.keyset = cl.Keyset(names[0]).AlsoDecrypting(names[1:]...)
	r.http = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return osutil.DialUnix(ctx, socket)
	}}}
	r.close = func() {
		stopAgent()
		if err := cl.Close(); err != nil {
			s.Error(err)
		}
	}
}

// restart switches the replicas one at a time, and adds settings to their client.yaml.
func (app *shopReplicas) restart(command, settings string) {
	for _, r := range app.replicas {
		app.site.Save(r.machine, "client.yaml", app.site.Read(filepath.Join(app.site.Home(r.machine), "client.yaml"))+"\n"+settings)
		app.launch(r, command)
		app.awaitRounds()
	}
}

// awaitRounds waits until each replica has read what the other has written since the call.
func (app *shopReplicas) awaitRounds() {
	for _, more := range []int64{2, 1} { // a round may be under way
		goals := []int64{app.replicas[0].rounds.Load() + more, app.replicas[1].rounds.Load() + more}
		for app.replicas[0].rounds.Load() < goals[0] || app.replicas[1].rounds.Load() < goals[1] {
			if app.site.Failed() || app.site.Ctx.Err() != nil {
				app.site.Fatal("the replicas have stopped")
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
}

func (app *shopReplicas) rounds() int64 {
	return app.replicas[0].rounds.Load() + app.replicas[1].rounds.Load()
}

// round adds an item to every store, and replaces an initial row. It then reads the items that
// were added since its last round, and some initial ones.
func (r *shopReplica) round(random *rand.Rand) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.rounds.Add(1)
	id := int(r.lastID.Add(1))
	replaced := 2 + random.IntN(shopRows-2) // the first and the last row show how far a move got
	if err := errors.Join(r.storeFile(r.keyset, id), r.storeRow(id), r.storeRow(replaced)); err != nil {
		return err
	}
	r.shopData.mu.Lock()
	r.added = append(r.added, id)
	ids := slices.Clone(r.added[r.seen:])
	r.seen = len(r.added)
	r.shopData.mu.Unlock()
	return r.read(append(ids, 1+random.IntN(shopFiles), 1+random.IntN(shopRows)))
}

func (r *shopReplica) readAll() error {
	for ids := range slices.Chunk(r.allRows(), 500) {
		if err := r.read(ids); err != nil {
			return err
		}
	}
	return nil
}

// An agentItem has the fields of the items and results of all routes.
type agentItem struct {
	Plaintext      []byte `json:"plaintext,omitempty"`
	Ciphertext     string `json:"ciphertext,omitempty"`
	AssociatedData []byte `json:"associated_data,omitempty"`
	Key            []int  `json:"key,omitempty"`
	Value          string `json:"value,omitempty"`
	Cell           []byte `json:"cell,omitempty"`
	Token          []byte `json:"token,omitempty"`
}

// call posts a batch for the key orders. db is that of a column route, or nil.
func (r *shopReplica) call(route string, db *sql.DB, items ...agentItem) ([]agentItem, error) {
	request := struct {
		Table    string             `json:"table,omitempty"`
		Column   string             `json:"column,omitempty"`
		KeyTypes []string           `json:"key_types,omitempty"`
		Catalog  *column.CatalogRow `json:"catalog,omitempty"`
		Items    []agentItem        `json:"batch_input"`
	}{Items: items}
	if db != nil {
		c := new(column.CatalogRow)
		request.Table, request.Column, request.KeyTypes, request.Catalog = "customers", "email", []string{"int"}, c
		row := db.QueryRow("SELECT table_name, column_name, version, value_type, index_kind, generation, row_key, sql_type, state, index_key FROM tae_columns")
		if err := row.Scan(&c.Table, &c.Column, &c.Version, &c.Type, &c.Index, &c.Generation, &c.RowKey, &c.SQLType, &c.State, &c.IndexKey); err != nil {
			return nil, err
		}
	}
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	response, err := r.http.Post("http://agent/v1/transit/"+route+"/orders", "application/json", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var reply struct {
		Data struct {
			Results []agentItem `json:"batch_results"`
		}
	}
	body, err = io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK || json.Unmarshal(body, &reply) != nil || len(reply.Data.Results) != len(items) {
		return nil, errors.Join(err, fmt.Errorf("%s: %s: %.600s", route, response.Status, body))
	}
	return reply.Data.Results, nil
}

func (r *shopReplica) storeRow(id int) error {
	for _, db := range r.databases {
		results, err := r.call("column/encrypt", db, agentItem{Key: []int{id}, Value: shopText(id)})
		if err == nil {
			_, err = db.Exec("INSERT INTO customers (id, email_enc, email_idx1) VALUES ($1, $2, $3) ON CONFLICT (id) DO UPDATE SET email_enc = $2",
				id, results[0].Cell, results[0].Token)
		}
		if err != nil {
			return err
		}
	}
	results, err := r.call("encrypt", nil, agentItem{Plaintext: []byte(shopText(id)), AssociatedData: orderBinding(id)})
	if err == nil {
		_, err = r.databases[1].Exec("REPLACE INTO orders VALUES ($1, $2)", id, results[0].Ciphertext)
	}
	return err
}

// read fails unless every store returns the text of each id.
func (r *shopReplica) read(ids []int) error {
	var want []string
	for _, id := range ids {
		want = append(want, shopText(id))
	}
	readers := []func([]int) ([]string, error){r.readOrders}
	for _, db := range r.databases {
		readers = append(readers, func(ids []int) ([]string, error) { return r.findCustomers(db, ids) })
	}
	for _, read := range readers {
		if got, err := read(ids); err != nil || !slices.Equal(got, want) {
			return errors.Join(err, fmt.Errorf("read %.200s, want %.200s", fmt.Sprint(got), fmt.Sprint(want)))
		}
	}
	for _, id := range ids {
		if id > shopFiles && id <= shopRows {
			continue
		}
		if err := errors.Join(r.readObject(r.file, id), r.readObject(r.upload, id)); err != nil {
			return fmt.Errorf("%s: %w", fileName(id), err)
		}
	}
	return nil
}

func (r *shopReplica) readObject(load func(int) ([]byte, error), id int) error {
	object, err := load(id)
	if err != nil {
		return err
	}
	reader, err := r.keyset.DecryptReader(r.ctx, bytes.NewReader(object), nil)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(reader)
	if err == nil && string(text) != shopText(id) {
		return fmt.Errorf("read %q", text)
	}
	return err
}

func (r *shopReplica) readOrders(ids []int) (texts []string, err error) {
	var items []agentItem
	for _, id := range ids {
		value, err := cellOf(r.databases[1], "address", "orders", id)
		if err != nil {
			return nil, err
		}
		items = append(items, agentItem{Ciphertext: string(value), AssociatedData: orderBinding(id)})
	}
	results, err := r.call("decrypt", nil, items...)
	for _, result := range results {
		texts = append(texts, string(result.Plaintext))
	}
	return texts, err
}

// findCustomers searches by token, and decrypts what it finds.
func (r *shopReplica) findCustomers(db *sql.DB, ids []int) (texts []string, err error) {
	items := make([]agentItem, len(ids))
	for i, id := range ids {
		items[i].Value = shopText(id)
	}
	tokens, err := r.call("column/tokens", db, items...)
	if err != nil {
		return nil, err
	}
	for i, found := range tokens {
		items[i] = agentItem{Key: []int{0}}
		if err := db.QueryRow("SELECT id, email_enc FROM customers WHERE email_idx1 = $1", found.Token).Scan(&items[i].Key[0], &items[i].Cell); err != nil {
			return nil, err
		}
	}
	results, err := r.call("column/decrypt", db, items...)
	for _, result := range results {
		texts = append(texts, result.Value)
	}
	return texts, err
}
