//go:build system && unix && integration

package agent

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/vaulttest"
)

// Each encrypted column has its plaintext beside it, in COLUMN_twin, which the same statement writes and reads.
const leavingSchema = `
CREATE TABLE orders (id int PRIMARY KEY, tenant text, card text, card_twin text, address text, address_twin text);
CREATE TABLE customers (id int PRIMARY KEY, profile jsonb DEFAULT '{"language":"fr","phones":[null]}', profile_twin text);
CREATE TABLE history (id int PRIMARY KEY, tenant text, entry text, entry_twin text);
INSERT INTO orders (id, tenant) SELECT i, 'tenant' || i % 3 FROM generate_series(1, 60) i;
INSERT INTO customers (id) SELECT id FROM orders;
INSERT INTO history SELECT id, tenant FROM orders;`

const (
	leavingRows = 60
	hotRows     = 10 // the last ones; the application overwrites no others, which leaves those to the conversion
)

// A sealing is how the application encrypts one value.
type sealing struct {
	key          string
	context, aad []byte
}

func byTenant(id int) sealing { return sealing{key: "cards", context: fmt.Append(nil, "tenant", id%3)} }
func unbound(int) sealing     { return sealing{key: "orders"} }

// A leavingField is one of the application's encrypted fields. In set, $1 is the ciphertext.
type leavingField struct {
	table, column string
	get, set      string
	sealing       func(id int) sealing
}

var leavingFields = []leavingField{
	{"orders", "card", "card", "$1", byTenant},
	{"orders", "address", "address", "$1", func(id int) sealing { return sealing{key: "orders", aad: fmt.Appendf(nil, "orders/%d/address", id)} }},
	{"customers", "profile", "CASE profile->>'language' WHEN 'fr' THEN profile#>>'{phones,0}' END", "jsonb_set(profile, '{phones,0}', to_jsonb($1::text))", unbound},
	{"history", "entry", "entry", "$1", func(id int) sealing { return []sealing{byTenant(id), unbound(id)}[id%2] }},
}

// A leavingReplica sends its requests to Vault or to an agent.
type leavingReplica struct {
	running sync.Mutex // held during a round, so that whoever takes it has drained the replica
	server  vaulttest.Server
	rounds  atomic.Int64
}

// A leavingApp is the application of docs/migration.md, with two replicas.
type leavingApp struct {
	t        *testing.T
	db       *sql.DB
	config   string // a YAML file
	replicas [2]leavingReplica
	stop     func()

	requests, failed, wrong atomic.Int64
}

// startLeavingApp fills the database and the file with Vault's values, and then reads and writes until stop is called.
func startLeavingApp(t *testing.T, vault vaulttest.Server, url, config string) *leavingApp {
	app := &leavingApp{t: t, db: sqltest.Open(t, url), config: config}
	sqltest.Exec(t, app.db, leavingSchema)
	app.eachValue(func(f leavingField, id int) { app.write(vault, f, id, fmt.Sprint(f.column, " of ", id)) })
	seal := func(plaintext string) string {
		return app.call(vault, "encrypt", unbound(0), vaulttest.Data{Plaintext: []byte(plaintext)}).Ciphertext
	}
	text := fmt.Appendf(nil, "# Twins follow their values.\r\nsecrets:\r\n  - [%s, swordfish]\r\n  - [%q, hunter2]   # keep\r\n", seal("swordfish"), seal("hunter2"))
	e2e.OrFatal(t, os.WriteFile(config, text, 0o600))

	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	app.stop = func() {
		cancel()
		load.Wait()
	}
	t.Cleanup(app.stop)
	for i := range app.replicas {
		app.replicas[i].server = vault
		load.Go(func() {
			// The pause leaves processor time to the commands.
			for r := rand.New(rand.NewPCG(uint64(i), 0)); ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				app.round(&app.replicas[i], r)
			}
		})
	}
	return app
}

func (app *leavingApp) eachValue(do func(f leavingField, id int)) {
	for _, f := range leavingFields {
		for id := 1; id <= leavingRows; id++ {
			do(f, id)
		}
	}
}

func (app *leavingApp) round(replica *leavingReplica, r *rand.Rand) {
	replica.running.Lock()
	defer replica.running.Unlock()
	f := leavingFields[r.IntN(len(leavingFields))]
	app.write(replica.server, f, leavingRows-r.IntN(hotRows), fmt.Sprint(r.Uint64()))
	app.read(replica.server, f, leavingRows-r.IntN(hotRows))
	app.read(replica.server, f, 1+r.IntN(leavingRows))
	app.readConfig(replica.server)
	replica.rounds.Add(1)
}

// awaitRounds returns once each replica has worked on the present state.
func (app *leavingApp) awaitRounds() {
	for i := range app.replicas {
		rounds := &app.replicas[i].rounds
		for goal := rounds.Load() + 10; rounds.Load() < goal && !app.t.Failed(); {
			time.Sleep(10 * time.Millisecond)
		}
	}
	if app.t.Failed() {
		app.t.FailNow()
	}
}

// move drains a replica, and points it at the server that next returns.
func (app *leavingApp) move(i int, next func() vaulttest.Server) {
	func() {
		app.replicas[i].running.Lock()
		defer app.replicas[i].running.Unlock()
		app.replicas[i].server = next()
	}()
	app.awaitRounds()
}

// readAll reads every value through the server of the first replica.
func (app *leavingApp) readAll() {
	server := app.replicas[0].server // only the test's goroutine changes it
	app.eachValue(func(f leavingField, id int) { app.read(server, f, id) })
	app.readConfig(server)
}

func (app *leavingApp) write(server vaulttest.Server, f leavingField, id int, plaintext string) {
	value := app.call(server, "encrypt", f.sealing(id), vaulttest.Data{Plaintext: []byte(plaintext)}).Ciphertext
	if value != "" {
		_, err := app.db.Exec(fmt.Sprintf("UPDATE %s SET %s = %s, %[2]s_twin = $2 WHERE id = $3", f.table, f.column, f.set), value, plaintext, id)
		app.fail(err)
	}
}

func (app *leavingApp) read(server vaulttest.Server, f leavingField, id int) {
	var value, twin string
	err := app.db.QueryRow(fmt.Sprintf("SELECT %s, %s_twin FROM %s WHERE id = $1", f.get, f.column, f.table), id).Scan(&value, &twin)
	if !app.fail(err) {
		app.compare(server, f.sealing(id), value, twin)
	}
}

func (app *leavingApp) readConfig(server vaulttest.Server) {
	var config struct{ Secrets [2][2]string }
	text, err := os.ReadFile(app.config)
	if app.fail(err) || app.fail(yaml.Unmarshal(text, &config)) {
		return
	}
	for _, pair := range config.Secrets {
		app.compare(server, unbound(0), pair[0], pair[1])
	}
}

func (app *leavingApp) compare(server vaulttest.Server, s sealing, value, twin string) {
	if got := app.call(server, "decrypt", s, vaulttest.Data{Ciphertext: value}).Plaintext; got != nil && string(got) != twin {
		app.wrong.Add(1)
		app.t.Errorf("got the plaintext %q, want %q", got, twin)
	}
}

// call returns nothing if the request has failed.
func (app *leavingApp) call(server vaulttest.Server, op string, s sealing, value vaulttest.Data) vaulttest.Data {
	app.requests.Add(1)
	body, err := json.Marshal(struct {
		Ciphertext string `json:"ciphertext,omitempty"`
		Plaintext  []byte `json:"plaintext,omitempty"`
		Context    []byte `json:"context,omitempty"`
		AAD        []byte `json:"associated_data,omitempty"`
	}{value.Ciphertext, value.Plaintext, s.context, s.aad})
	if err == nil {
		value, err = postTransit(server, op+"/"+s.key, body)
	}
	if app.fail(err) {
		return vaulttest.Data{}
	}
	return value
}

func postTransit(server vaulttest.Server, path string, body []byte) (vaulttest.Data, error) {
	var reply struct{ Data vaulttest.Data }
	req, err := http.NewRequest(http.MethodPost, server.URL+"/v1/transit/"+path, bytes.NewReader(body))
	if err != nil {
		return reply.Data, err
	}
	req.Header.Set("X-Vault-Token", server.Token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return reply.Data, err
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode == http.StatusOK {
		err = json.Unmarshal(text, &reply)
	}
	if err != nil || reply.Data.Ciphertext == "" && reply.Data.Plaintext == nil {
		return reply.Data, fmt.Errorf("%s: status %d, %v: %s", req.URL, resp.StatusCode, err, text)
	}
	return reply.Data, nil
}

// fail reports whether there is an error, and counts it.
func (app *leavingApp) fail(err error) bool {
	if err != nil && app.failed.Add(1) <= 10 {
		app.t.Error(err)
	}
	return err != nil
}
