package sql

import (
	"bytes"
	"database/sql"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// A fixture is a database and a keyset in epoch 2.
type fixture struct {
	*testing.T
	url     string
	db      *sql.DB
	cluster *taetest.Cluster
	keyset  *client.Keyset
	objects *strings.Replacer // of BASE64 and HEX by an object of epoch 1, and of OTHER by one of another keyset
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newFixture(t *testing.T, url string) fixture {
	cluster := taetest.NewCluster(t, 3, 2)
	k := cluster.Client("app").Keyset("default")
	object := must(k.Encrypt(t.Context(), []byte("secret"), nil))
	cluster.Rotate("default")
	other := slices.Clone(object)
	other[20]++ // within the keyset's ID
	encode := base64.StdEncoding.EncodeToString
	return fixture{t, url, sqltest.Open(t, url), cluster, k, strings.NewReplacer("BASE64", encode(object), "HEX", hex.EncodeToString(object), "OTHER", encode(other))}
}

func (f fixture) exec(statements string) {
	f.Helper()
	sqltest.Exec(f, f.db, f.objects.Replace(statements))
}

func (f fixture) expect(query, want string) {
	f.Helper()
	if got := sqltest.Value[string](f, f.db, query); got != want {
		f.Errorf("%s = %s, want %s", query, got, want)
	}
}

// counts are the objects that were rotated or left behind, that were current and that
// failed, and the items that were not examined.
type counts [4]int

var (
	rotating = rotation.Options{}
	checking = rotation.Options{Check: true}
)

// pass also checks that each of the phrases occurs in a result or a warning.
func (f fixture) pass(s Source, o rotation.Options, want counts, phrases ...string) *rotation.Report {
	f.Helper()
	var mu sync.Mutex
	var log strings.Builder
	note := func(words ...any) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintln(&log, words...)
	}
	o.Warn = func(err error) { note(err) }
	o.OnUnexamined = func(name, reason string) { note(name, reason) }
	o.OnResult = func(r rotation.Result) error { note(r.Name, r.State, r.Err); return nil }
	target := must(s.Open(f.Context(), f.url, o.Warn))
	defer target.Close()
	r, err := rotation.Run(f.Context(), f.keyset, target, o)
	missing := slices.DeleteFunc(phrases, func(phrase string) bool { return strings.Contains(log.String(), phrase) })
	if got := (counts{r.Moved, r.Current, r.Failed, r.AtRisk}); err != nil || got != want || len(missing) > 0 {
		f.Fatalf("got %v, %v; want %v and %q in:\n%s", got, err, want, missing, &log)
	}
	return r
}

func TestWholeDatabase(t *testing.T) {
	f := newFixture(t, sqltest.SQLite(t))
	f.exec(`CREATE TABLE users (id integer PRIMARY KEY, a, "b[""" date, touched DEFAULT 0, copy AS (a));
		CREATE TRIGGER touch AFTER UPDATE ON users BEGIN UPDATE users SET touched = 1; END;
		INSERT INTO users VALUES (1, x'HEX', '{"k": "vault:v1:BASE64"}', 0), (2, 'plain', '2024-01-01', 0), (3, '', NULL, 0);
		CREATE TABLE keyless (rowid, c); INSERT INTO keyless VALUES (1, 'BASE64'), (1, 'BASE64');
		CREATE TABLE clustered (k text COLLATE NOCASE PRIMARY KEY, c) WITHOUT ROWID; INSERT INTO clustered VALUES ('k', 'BASE64');
		CREATE TABLE tokens (token PRIMARY KEY); INSERT INTO tokens VALUES ('BASE64');
		CREATE TABLE files (data); INSERT INTO files VALUES (x'1f8b0800000000000003030000000000000000000000');
		CREATE VIRTUAL TABLE words USING fts5(c); INSERT INTO words VALUES ('BASE64');
		CREATE VIEW seen AS SELECT * FROM users`)
	f.pass(Source{}, checking, counts{8, 0, 0, 1}, "users.a[1]", "files.data[1] compressed")
	dry := rotation.Options{RotateOptions: client.RotateOptions{DryRun: true}}
	f.pass(Source{FireTriggers: true}, dry, counts{7, 0, 0, 1}, `will fire trigger "touch"`, `generated columns "copy"`)
	f.pass(Source{}, rotating, counts{5, 0, 2, 1}, `will not fire trigger "touch"`, "part of the row's key", "virtual table")
	f.expect("SELECT sum(touched) FROM users", "0")
	f.pass(Source{Exclude: []string{"tokens", " words_*", "*.data"}}, checking, counts{0, 6, 0, 0}, "excluded table tokens", "excluded column files.data")
	for _, s := range []Source{{Exclude: []string{"user"}}, {Table: "users"}, {Columns: []string{"a"}}, {Table: "users", Columns: []string{"a"}, Exclude: []string{"files"}}} {
		if _, err := s.Open(t.Context(), f.url, nil); exit.Code(err) != exit.Usage {
			t.Errorf("%+v: %v", s, err)
		}
	}
}

func TestCursorResumesWithinARow(t *testing.T) {
	f := newFixture(t, sqltest.SQLite(t))
	f.exec(`CREATE TABLE t (a, b); INSERT INTO t VALUES ('BASE64', 'BASE64'), ('BASE64', NULL);
		CREATE TRIGGER reject BEFORE UPDATE OF b ON t BEGIN SELECT raise(ABORT, 'no'); END`)
	o := rotation.Options{RotateOptions: client.RotateOptions{Cursor: filepath.Join(t.TempDir(), "cursor")}}
	f.pass(Source{FireTriggers: true}, o, counts{2, 0, 1, 0})
	f.pass(Source{}, o, counts{1, 1, 0, 0}, "t.b[1] moved")
}

func TestCatalog(t *testing.T) {
	f := newFixture(t, sqltest.SQLite(t))
	f.exec(`CREATE TABLE users (id integer PRIMARY KEY, a_enc, b_enc); INSERT INTO users VALUES (1, 'OTHER', NULL);
		CREATE TABLE tae_columns (table_name, column_name, index_key, PRIMARY KEY (table_name, column_name));
		INSERT INTO tae_columns VALUES ('users', 'a', x'HEX'), ('users', 'b', 'OTHER')`)
	f.pass(Source{Table: "tae_columns", Columns: []string{"index_key"}}, rotating, counts{1, 0, 0, 0})
	one := f.pass(Source{Table: "users", Columns: []string{"A_ENC"}}, checking, counts{0, 1, 0, 0}, "not covered: encrypted column users.b_enc")
	if slices.Contains(one.NotCovered, "encrypted column users.a_enc") {
		t.Error("the checked column is reported as not covered")
	}
	for _, r := range []*rotation.Report{one, f.pass(Source{}, checking, counts{0, 1, 0, 0})} {
		if verdict := r.Verdict(rotation.Policy{}); verdict != rotation.OtherKeyset {
			t.Errorf("with only an index key of the keyset, the verdict is %s", verdict)
		}
	}
}

// addReferences returns the source of a column to which foreign keys with these actions point.
func (f fixture) addReferences(actions ...string) Source {
	f.exec(`CREATE TABLE wrapped (id int PRIMARY KEY, c varchar(500) UNIQUE);
		INSERT INTO wrapped VALUES (1, 'BASE64')`)
	for i, action := range actions {
		f.exec(fmt.Sprintf(`CREATE TABLE child%d (c varchar(500), FOREIGN KEY (c) REFERENCES wrapped (c) ON UPDATE %s);
			INSERT INTO child%[1]d VALUES ('BASE64')`, i, action))
	}
	return Source{Table: "wrapped", Columns: []string{"c"}}
}

func TestUnenforcedForeignKey(t *testing.T) {
	f := newFixture(t, sqltest.SQLite(t))
	f.pass(f.addReferences("CASCADE"), rotating, counts{1, 0, 0, 0}, `break a foreign key of table "child0"`)
}

func encryptStream(t *testing.T, k *client.Keyset, plain []byte) []byte {
	var object bytes.Buffer
	w := k.EncryptWriter(t.Context(), &object, nil)
	must(w.Write(plain))
	must(0, w.Close())
	return object.Bytes()
}

func decryptStream(t *testing.T, k *client.Keyset, object []byte) ([]byte, error) {
	r, err := k.DecryptReader(t.Context(), bytes.NewReader(object), nil)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// decrypts checks that a query selects an object of the active epoch with this plaintext.
func (f fixture) decrypts(query string, want []byte) {
	f.Helper()
	object := sqltest.Value[[]byte](f, f.db, query)
	if decoded, err := base64.StdEncoding.DecodeString(string(object)); err == nil {
		object = decoded
	}
	plain, err := decryptStream(f.T, f.keyset, object)
	if h, _, _ := protocol.ParseHeader(object); err != nil || !bytes.Equal(plain, want) || int(h.Epoch) != must(f.keyset.Info(f.Context())).Epoch {
		f.Errorf("%s: %.20q, %v", query, plain, err)
	}
}

func TestLargeCells(t *testing.T) {
	testtier.Slow(t)
	f := newFixture(t, sqltest.SQLite(t))
	f.testLargeCells("(id integer PRIMARY KEY, b blob, c text)", 5<<20)
	if testtier.Pick(t, false, true) {
		f.exec("UPDATE large SET b = zeroblob(64 * 1024 * 1024 + 1)")
		f.pass(Source{}, checking, counts{0, 1, 0, 1}, "large.b[1] larger than 64 MiB")
		f.pass(Source{Table: "large", Columns: []string{"b"}}, rotating, counts{0, 0, 1, 0}, client.ErrTooLarge.Error())
	}
}

func (f fixture) testLargeCells(definition string, size int) {
	plain := bytes.Repeat([]byte("x"), size)
	object := encryptStream(f.T, f.keyset, plain)
	f.exec("CREATE TABLE large " + definition)
	sqltest.Exec(f, f.db, "INSERT INTO large VALUES (1, $1, $2)", object, base64.StdEncoding.EncodeToString(object))
	f.cluster.Rotate("default")
	f.pass(Source{}, rotating, counts{2, 0, 0, 0})
	f.decrypts("SELECT b FROM large", plain)
	f.decrypts("SELECT c FROM large", plain)
}
