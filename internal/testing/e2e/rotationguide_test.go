package e2e

import (
	"database/sql"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of docs/rotation.md run as written. The test plays systemd: it restarts the
// nodes, and runs the command of the rotator's unit. TestSystemdGuide installs that unit.
func TestRotationGuide(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s := newOrdersSite(t)
	invoices, home, database := s.home("invoices"), s.home("rotator"), filepath.Join(s.dir, "shop.db")
	s.env = append(s.env, "SHOP_DB=sqlite:"+database)
	s.replace = append(s.replace, "/var/invoices", invoices, "/etc/tae-rotate", home, "/usr/local/bin/", "")
	s.prelude = "systemctl() { :; }"

	s.run("shop", "for month in april may june; do echo $month | tae-client encrypt -o /var/invoices/$month.tae; done")
	db, err := sql.Open("sqlite", database)
	orFatal(t, err)
	_, err = db.Exec("CREATE TABLE customers (id INTEGER PRIMARY KEY, address TEXT); INSERT INTO customers VALUES (1, ?), (2, ?)",
		s.run("shop", "echo Lyon | tae-client encrypt --armor --mode sealed"), s.run("shop", "echo Oslo | tae-client encrypt --armor --mode sealed"))
	orFatal(t, err)
	orFatal(t, db.Close())
	s.run("rotator", "cp ../n?/n?.pub .")
	for _, node := range ordersNodes {
		s.await(node, `tae-node backup confirm --dir node "$(tae-node backup verify backups --identity backup.key --node-key NAME.pub | sed -n 's/.*backup confirm //p')"`)
	}

	s.before = func(machine string, block pageBlock) {
		switch {
		case strings.Contains(block.text, "client add"):
			s.run(machine, "cp ../rotator/rotator.pub .")
		case strings.Contains(block.text, "keyset accept"):
			s.awaitProposal(machine, 2)
		case strings.HasSuffix(block.text, "--stores stores.yaml\n"):
			s.awaitEpoch(2)
		case strings.Contains(block.text, "systemctl restart"):
			s.run(machine, "grep -v '^auto_accept: false$' node/node.yaml | cat - ../rotator/node.yaml > edited; cp edited node/node.yaml")
			s.stopNode(machine)
			s.startNode(machine)
			s.awaitEpoch(2)
		case strings.Contains(block.text, "keyset usage"):
			unit := s.read("../../../configs/tae-rotate.service")
			s.start("rotator", regexp.MustCompile(`(?m)^ExecStart=(.*)`).FindStringSubmatch(unit)[1])
			s.await(machine, "tae-node keyset usage orders --dir node > usage; grep 'invoices.*clean' usage") // a restart forgets reports
		}
	}
	s.followOn("rotator", pageBlocks(t, "rotation.md", "## Prepare the rotator")...)
	byHand := pageBlocks(t, "rotation.md", "## Rotate once by hand")
	s.run("shop", "cp /var/invoices/april.tae forgotten.tae")
	s.followOn("rotator", byHand[:len(byHand)-1]...)

	// The page's last command there answers a held destruction.
	s.run("shop", "if tae-client decrypt forgotten.tae; then exit 1; fi")
	s.followOn("rotator", byHand[len(byHand)-1])
	s.run("shop", "tae-client decrypt forgotten.tae | grep -x april")
	s.run("shop", "mv forgotten.tae /var/invoices/april.tae")
	s.run("rotator", "tae-client rotate --stores stores.yaml")
	s.followOn("rotator", byHand[len(byHand)-2])

	s.followOn("rotator", slices.DeleteFunc(pageBlocks(t, "rotation.md", "## Unattended rotation"), installsUnit)...)
	s.run("shop", "tae-client decrypt /var/invoices/may.tae | grep -x may")
}

// installsUnit reports whether a block copies a unit of the client's package.
func installsUnit(block pageBlock) bool {
	return strings.Contains(block.text, "cp /usr/share/tae-client/systemd/")
}
