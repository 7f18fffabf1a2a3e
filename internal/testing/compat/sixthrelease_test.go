package compat

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"go.uber.org/zap"

	"github.com/tae/tae/client"
	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/internal/testing/sqltest"
)

func TestFormatsOfSixthReleaseOpen(t *testing.T) {
	v060.onward(t, func(f fixture) {
		f.start()
		f.useGuardedColumn("sqlite:" + f.path("columns.db"))
		grown := append(f.read("image"), make([]byte, 16<<10)...)
		f.add("resized")
		if !bytes.Equal(f.run(0, "tae-client", "volume", "export", "resized/volume", "-"), grown) {
			f.Error("the resized volume differs from its image followed by zeros")
		}
	})
}

// useGuardedColumn requires that the recorded key types and the guard still refuse mistakes,
// and that the guard can be removed.
func (f fixture) useGuardedColumn(url string) {
	db := sqltest.Open(f, url)
	row := column.CatalogRow{Table: "accounts", Column: "email"}
	keyTypes := "key_types"
	if strings.HasPrefix(url, "sqlite:") {
		keyTypes = "''"
	}
	f.check(db.QueryRow("SELECT version, value_type, index_kind, generation, row_key, sql_type, state, index_key, "+keyTypes+" FROM tae_columns WHERE table_name = 'accounts'").
		Scan(&row.Version, &row.Type, &row.Index, &row.Generation, &row.RowKey, &row.SQLType, &row.State, &row.IndexKey, &row.KeyTypes))
	cl, err := client.Open(f.Context(), client.WithConfigFile(f.path("cluster/client.yaml")))
	f.check(err)
	defer cl.Close()
	encrypt := func(siteType column.Type) (cells, tokens [][]byte, err error) {
		codec, err := column.OpenCodec(f.Context(), column.Config{Client: cl}, row, column.Text, siteType)
		f.check(err)
		return codec.Encrypt(f.Context(), [][]any{{"bo", "2"}}, []any{"ADA@shop.test"})
	}
	if _, _, err := encrypt(column.Text); !errors.Is(err, column.ErrInvalid) {
		f.Errorf("got %v, want a refusal of the wrong key type", err)
	}
	cells, tokens, err := encrypt(column.Int)
	f.check(err)

	const changeKey = "UPDATE accounts SET site = 3 - site"
	upsertErr := sqltest.Try(db, "INSERT INTO accounts (login, site, email_enc, email_idx1) VALUES ('bo', 2, $1, $2) "+
		"ON CONFLICT (email_idx1) DO UPDATE SET email_enc = excluded.email_enc", cells[0], tokens[0])
	for want, err := range map[string]error{"another row's key": upsertErr, "cannot change": sqltest.Try(db, changeKey)} {
		if err == nil || !strings.Contains(err.Error(), want) {
			f.Errorf("got %v, want the guard's error with %q", err, want)
		}
	}
	run := func(args string) string {
		out, err := f.command("tae-client", append(strings.Fields("column "+args), "--table", "accounts", "--db", url)...).CombinedOutput()
		if err != nil {
			f.Fatalf("%s: %v\n%s", args, err, out)
		}
		return string(out)
	}
	if got := run("query --where email='ada@SHOP.test'") + run("check"); got != "login,site,email\nada,1,Ada@shop.test\nrows checked: 1, faults: 0\n" {
		f.Errorf("got:\n%s", got)
	}
	run("encrypt --column email --type text --guard")
	if err := sqltest.Try(db, changeKey); err == nil || !strings.Contains(err.Error(), "encrypted again for the new key") {
		f.Errorf("got %v, want the present advice from a guard that was requested again", err)
	}
	run("encrypt --column email --type text --drop-guard")
	sqltest.Exec(f, db, changeKey)
}

// frozenHolds are the reasons for which the nodes hold epoch 2. Only its text shows that a hold
// is a precaution, in the schedule file and in the backup directory.
var frozenHolds = map[string]string{
	"n1": "epoch 1 was recalled",
	"n2": "the node directory was restored, copied, or used by an earlier version",
	"n3": "the node was restored from a backup",
}

// frozenHold returns the reason at one node. From 0.10.0 on, the backup of n3 also had its wait.
func (f fixture) frozenHold(node string) string {
	writer := release(path.Base(f.Name()))
	if node == "n3" && slices.Index(releases, writer) >= slices.Index(releases, v0100) {
		return "the node was restored from a backup during the wait, which may have been cancelled since"
	}
	return frozenHolds[node]
}

func TestReleasedHoldsAndNeedsRemain(t *testing.T) {
	v060.onward(t, func(f fixture) {
		f = f.within("holds")
		f.replacePorts()
		f.check(os.WriteFile(f.path("cluster/n3/cluster.yaml"), f.read("cluster/cluster.yaml"), 0o600)) // its own, since the restore
		f.readAcknowledgement()
		f.readListedHolds()
		f.startNodes()
		f.serve("default", 3)
		f.keepNeededEpoch()
		f.acknowledgeHolds()
	})
}

// readAcknowledgement opens the usage record of n1 as an upgraded node does. The node itself
// would notice that its directory is a copy, and ask for a new acknowledgement.
func (f fixture) readAcknowledgement() {
	sealer, keyset := f.openCopyOfNode()
	book, err := usage.Open(sealer.Records(), true, time.Now, zap.NewNop())
	f.check(err)
	record := book.Record(keyset)
	if writers := record.Writers(usage.AllEpochs); !slices.Contains(writers, "removed") || slices.Contains(writers, "dismissed") {
		f.Errorf("got the writers %v, want only the acknowledged one left out", writers)
	}
}

// readListedHolds requires that a restore would keep the reason of each hold.
func (f fixture) readListedHolds() {
	keys, err := age.ParseIdentities(bytes.NewReader(f.read("cluster/backup.key")))
	f.check(err)
	for _, n := range nodes {
		want := f.frozenHold(n)
		backup, err := backupdir.Open(os.DirFS(f.path("cluster/backups/"+n)), keys, nil)
		f.check(err)
		var reasons []string
		for _, reason := range backup.Holds() {
			reasons = append(reasons, reason)
		}
		backup.Close()
		if !slices.Equal(reasons, []string{want}) {
			f.Errorf("the backup directory of %s lists the holds %q, want %q", n, reasons, want)
		}
	}
}

// keepNeededEpoch requires that the nodes still know which store contains the destroyed epoch.
// n3 lost that with its directory.
func (f fixture) keepNeededEpoch() {
	for _, n := range nodes[:2] {
		f.run(0, "tae-node", "backup", "list", "--dir", "cluster/"+n)
		status, err := admin.Status(f.Context(), f.path("cluster/"+n))
		f.check(err)
		needed := status.Backup.Needed
		if len(needed) != 1 || needed[0].Epoch != 1 || !slices.Equal(needed[0].FoundIn, []admin.StoreName{{Name: "dumps", Reporter: "dev"}}) {
			f.Errorf("%s: got the needed archives %+v", n, needed)
		}
	}
}

func (f fixture) acknowledgeHolds() {
	for _, n := range nodes {
		acknowledge := func(flag string) []admin.Hold {
			var reviews []admin.Review
			f.check(json.Unmarshal(f.run(0, "tae-node", "keyset", "acknowledge", "default", flag, "--json", "--dir", "cluster/"+n), &reviews))
			return reviews[0].Holds
		}
		holds := acknowledge("--yes")
		if f.frozenHold(n) == admin.HoldInterrupted {
			if got := f.interruptedWaits("cluster/"+n, 30*24*time.Hour); got != 1 {
				f.Errorf("%s: got %d interrupted waits, want one that outlasts the acknowledgement", n, got)
			}
		} else if len(holds) != 1 || holds[0].Epoch != 2 || holds[0].Reason != frozenHolds[n] {
			f.Errorf("%s: got the holds %+v, want epoch 2 held because %s", n, holds, frozenHolds[n])
		}
		if holds := acknowledge("--dry-run"); len(holds) != 0 {
			f.Errorf("%s: the holds %+v outlast their acknowledgement", n, holds)
		}
	}
}
