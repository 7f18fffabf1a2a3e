//go:build system

package rotation

import (
	"database/sql"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of docs/rotation.md run as written. The test plays systemd: it restarts the
// nodes, and runs the command of the rotator's unit. TestSystemdGuide installs that unit.
func TestRotationGuide(t *testing.T) { followRotationGuide(t, "") }

func TestRotationGuideOnThreeNodes(t *testing.T) {
	testtier.Costly(t)
	followRotationGuide(t, "n4")
}

func followRotationGuide(t *testing.T, absent string) {
	t.Parallel()
	s := e2e.NewOrdersSiteWithout(t, absent)
	invoices, home, database := s.Home("invoices"), s.Home("rotator"), filepath.Join(s.Dir, "shop.db")
	s.Env = append(s.Env, "SHOP_DB=sqlite:"+database)
	s.Replace = append(s.Replace, "/var/invoices", invoices, "/etc/tae-rotate", home, "/usr/local/bin/", "")
	s.Prelude = "systemctl() { :; }"

	s.Shell("shop", "for month in april may june; do echo $month | tae-client encrypt -o /var/invoices/$month.tae; done")
	db, err := sql.Open("sqlite", database)
	e2e.OrFatal(t, err)
	_, err = db.Exec("CREATE TABLE customers (id INTEGER PRIMARY KEY, address TEXT); INSERT INTO customers VALUES (1, ?), (2, ?)",
		s.Shell("shop", "echo Lyon | tae-client encrypt --armor --mode sealed"), s.Shell("shop", "echo Oslo | tae-client encrypt --armor --mode sealed"))
	e2e.OrFatal(t, err)
	e2e.OrFatal(t, db.Close())
	s.Shell("rotator", "cp ../n?/n?.pub .")
	for _, node := range s.Members() {
		s.Await(node, `tae-node backup confirm --dir node "$(tae-node backup verify backups --identity backup.key --node-key NAME.pub | sed -n 's/.*backup confirm //p')"`)
	}

	s.Before = func(machine string, block e2e.PageBlock) {
		switch {
		case strings.Contains(block.Text, "keyset accept"):
			s.AwaitProposal(machine, 2)
		case strings.HasSuffix(block.Text, "--stores stores.yaml\n"):
			s.AwaitEpoch(2)
		case strings.Contains(block.Text, "systemctl restart"):
			s.Shell(machine, "grep -v -e '^auto_accept: false$' -e ^min_epoch_age: node/node.yaml | cat - ../rotator/node.yaml > edited; cp edited node/node.yaml")
			s.StopNode(machine)
			s.StartNode(machine)
			s.AwaitEpoch(2)
		case strings.Contains(block.Text, "keyset usage"):
			unit := s.Read("../../../../configs/tae-rotate.service")
			s.Start("rotator", regexp.MustCompile(`(?m)^ExecStart=(.*)`).FindStringSubmatch(unit)[1])
			s.Await(machine, "tae-node keyset usage orders --dir node > usage; grep 'invoices.*clean' usage") // a restart forgets reports
		}
	}
	s.FollowOn("rotator", s.Blocks("rotation.md", "## Prepare the rotator")...)
	byHand := s.Blocks("rotation.md", "## Rotate once by hand")
	s.Shell("shop", "cp /var/invoices/april.tae forgotten.tae")
	s.FollowOn("rotator", byHand...)

	// The page of alerts answers a held destruction.
	s.Shell("shop", "if tae-client decrypt forgotten.tae; then exit 1; fi")
	s.FollowOn("rotator", s.Blocks("operations/alerts.md", "## A destruction is held")[1])
	s.Shell("shop", "tae-client decrypt forgotten.tae | grep -x april")
	s.Shell("shop", "mv forgotten.tae /var/invoices/april.tae")
	s.Shell("rotator", "tae-client rotate --stores stores.yaml")
	s.FollowOn("rotator", e2e.BlockWith(t, byHand, "keyset destroy"))

	s.FollowOn("rotator", slices.DeleteFunc(s.Blocks("rotation.md", "## Unattended rotation"), e2e.InstallsUnit)...)
	s.Shell("shop", "tae-client decrypt /var/invoices/may.tae | grep -x may")
}
