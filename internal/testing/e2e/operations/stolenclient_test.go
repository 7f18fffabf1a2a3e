//go:build system

package operations

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// The steps for a stolen key run as written, for a client with files, an indexed column and a volume.
func TestStolenClientKeyGuide(t *testing.T) { followStolenClientKeyGuide(t, "") }

func TestStolenClientKeyGuideOnThreeNodes(t *testing.T) {
	testtier.Costly(t)
	followStolenClientKeyGuide(t, "n4")
}

func followStolenClientKeyGuide(t *testing.T, absent string) {
	t.Parallel()
	s := newOperatedSite(t, absent)
	steps := s.Blocks("incidents.md", "## A client's key is stolen")
	step := func(command string) e2e.PageBlock { return e2e.BlockWith(t, steps, command) }
	edit, remove, search := step("keys: [PUBLIC_KEY]"), step("access approve"), step("audit find")
	authors, repair := step("decrypt --json"), step("column reindex")
	distinct := func(pattern, text string) []string {
		return slices.Compact(slices.Sorted(slices.Values(regexp.MustCompile(pattern).FindAllString(text, -1))))
	}
	const publicKey, auditID = `ed25519:\w+`, `(?m) [0-9a-f]{16}$`
	const query = `tae-client column query --db sqlite:shop.db --table customers --where "email = 'ADA@shop.test'"`
	const export = "tae-client volume export --author shop disk.vol -"
	collect := "for node in " + strings.Join(s.Members(), " ") + "; do mkdir -p $node; cp -R ../$node/node/audit $node; done"

	db, err := sql.Open("sqlite", filepath.Join(s.Home("shop"), "shop.db"))
	e2e.OrFatal(t, err)
	_, err = db.Exec("CREATE TABLE customers (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO customers VALUES (1, 'ada@shop.test')")
	e2e.OrFatal(t, err)
	e2e.OrFatal(t, db.Close())
	s.Shell("shop", `mkdir invoices
		for name in read unread; do echo $name | tae-client encrypt -o invoices/$name.tae; done
		tae-client column encrypt --db sqlite:shop.db --table customers --column email --type text --index equal --fold-case --drop-plaintext
		tae-client volume create --size 1MiB disk.vol`)
	s.Shell("thief", "cp -R ../shop/. .")
	s.substitute("OLD_KEY", s.shopKey())
	s.Shell("auditor", collect)
	readBefore := s.Shell("auditor", "tae-node audit find n?/audit") // there is only one key so far

	newKey := s.Blocks("operations/clients.md", "## Change a client's key")
	s.substitute("PUBLIC_KEY", distinct(publicKey, s.Shell("shop", newKey[0].Text))[0])
	s.operate(newKey[1])
	s.giveClusterFile("shop")
	s.operate(newKey[2])
	s.Shell("n1", `for node in ../n[1-4]; do tae-node client list --dir $node/node; done > list
		grep 'last served' list
		test $(grep -c 'is not connected, not served since' list) -ge `+fmt.Sprint(len(s.Members())))
	s.Shell("shop", "tae-client decrypt invoices/unread.tae; echo new | tae-client encrypt -o invoices/new.tae")
	readByThief := s.Shell("thief", export+` > image
		tae-client decrypt invoices/read.tae
		echo forged | tae-client encrypt -o ../shop/invoices/forged.tae
		tae-client inspect invoices/read.tae
		tae-client inspect disk.vol`)

	s.EditAccess(edit.Text)
	remove.Output = "- client shop, fingerprint ...\nversion 3: in force on " + strings.Join(s.Members(), ", ") + "\n"
	s.operate(remove)
	s.Shell("thief", "if tae-client --timeout 2s decrypt invoices/unread.tae; then exit 1; fi")
	s.everywhere(`grep '"client":"shop","detail":"by approved file: key OLD_KEY .* removed"' node/audit/*.jsonl`)

	s.Shell("auditor", collect)
	got, want := distinct(auditID, s.Shell("auditor", search.Text)), distinct(auditID, readBefore+readByThief)
	if len(want) < 2 || !slices.Equal(got, want) {
		t.Errorf("got the objects %q, want %q", got, want)
	}
	written := strings.Join(distinct(`\w+\.tae`, s.Shell("shop", authors.Text)), " ")
	if want := "forged.tae read.tae unread.tae"; written != want {
		t.Errorf("got the files %s, want %s", written, want)
	}

	// A reader that gets the cluster file too early is told what is missing.
	s.Shell("early", "cp -R ../shop/. .; tae-node access export --cluster --dir ../n1/node > cluster.yaml")
	s.Shell("early", "if "+query+" 2> error; then exit 1; fi; grep 'column reindex --index' error")
	s.Shell("early", "if "+export+" > image 2> error; then exit 1; fi; grep 'volume rekey' error")
	s.operate(repair)
	s.giveClusterFile("shop")
	s.Shell("shop", query+" | grep ada@shop.test")
	s.Shell("shop", export+" | cmp - ../thief/image")

	s.StopNode("n1")
	s.Shell("n1", "tae-node client grant shop orders=decrypt:"+strings.Repeat("ab", 32)+" --dir node")
	s.restart("n1")
	s.Shell("n1", `grep '"found at start: right orders=decrypt:abab.* granted"' node/audit/*.jsonl`)
}
