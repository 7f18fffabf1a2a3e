//go:build system

package operations

import (
	"database/sql"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/tae/tae/client/transit"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// moveThird follows "If a second node is lost", and returns once clients can write again.
func (s *incident) moveThird() {
	s.Helper()
	const warning = "the new cluster file"
	if s.Command("shop", "echo june | tae-client encrypt -o new.tae").Run() == nil {
		s.Error("writes go on with two nodes, but the page says that they stop")
	}
	s.wantText(s.restoreThird("backups", "--address n3=n3.example.net:7700"), warning)
	s.Shell("n3", s.block.Text)
	printed, _ := s.try(s.setAddress)
	s.wantText(printed, warning)
	s.giveClusterFile("shop", "rotator")
}

func (s *incident) acknowledgeLostRecords(nodes []string) {
	s.Helper()
	s.Follow(e2e.PageBlock{Machines: nodes, Text: "tae-node keyset acknowledge --all --dir node"})
}

func TestSecondLostNodeGuide(t *testing.T) {
	t.Parallel()
	s := newIncident(t)
	catchUp, stopReader := s.startReader()
	s.StopNode("n3")
	s.StopNode("n4")
	s.Follow(e2e.PageBlock{Machines: []string{"n1", "n2"}, Text: s.block.Text})
	s.moveThird()
	s.Await("shop", "echo june | tae-client encrypt -o invoices/new.tae")
	s.startSpare("n5", "n4")
	s.begin(s.replace)()
	s.begin(s.accept)()
	s.operate(s.rotate)
	catchUp()
	s.acknowledgeLostRecords(s.destroy.Machines)
	s.operate(s.destroy)
	s.finish("n4", theftMembers...)
	stopReader()
	e2e.OrFatal(t, s.readInvoices())
	if e := s.exposure("n4"); e.Advice != "none" {
		t.Errorf("got the advice %q after one theft, want none", e.Advice)
	}
}

func TestTwoStolenNodesGuide(t *testing.T) {
	t.Parallel()
	s := newIncident(t)
	steps := e2e.PageBlocks(t, "incidents.md", "## As many as t nodes are stolen")
	step := func(command string) e2e.PageBlock { return e2e.BlockWith(t, steps, command) }
	replace, accept, reencrypt := step("cluster replace"), step("keyset accept"), step("rotate --reencrypt")
	report, destroy := step("rotate --stores"), step("keyset destroy")
	keys, binding := s.openShop(), transit.Binding{AssociatedData: []byte("orders")}
	db, err := sql.Open("sqlite", filepath.Join(s.Home("shop"), "shop.db"))
	e2e.OrFatal(t, err)
	defer db.Close()
	copied, err := transit.Encrypt(s.Ctx, keys, []byte("Lyon"), binding)
	e2e.OrFatal(t, err)
	_, err = db.Exec("CREATE TABLE orders (id INTEGER PRIMARY KEY, address TEXT); INSERT INTO orders VALUES (1, ?)", copied)
	e2e.OrFatal(t, err)
	address := func() (value string) {
		e2e.OrFatal(t, db.QueryRow("SELECT address FROM orders").Scan(&value))
		return value
	}
	s.Shell("rotator", "echo '  - {name: orders, db: \"sqlite:../shop/shop.db\", writers: [shop]}' >> stores.yaml")
	s.operate(s.rotate)
	catchUp, stopReader := s.startReader()

	s.StopNode("n3")
	s.StopNode("n4")
	s.Follow(step("cluster block n4"))
	s.moveThird()
	s.Follow(step("cluster block n3 --undo"))
	s.Await("shop", "echo june | tae-client encrypt -o invoices/new.tae")
	s.startSpare("n5", "n4")
	s.begin(s.replace)()

	s.giveClusterFile("shop", "rotator")
	s.StopNode("n3")
	s.Follow(e2e.PageBlock{Machines: []string{"n1", "n2", "n5"}, Text: "tae-node cluster block n3 --dir node"})
	s.startSpare("n6", "n3")
	s.begin(replace)()
	s.begin(accept)()
	s.giveClusterFile("shop", "rotator")
	s.wantJointExposure(admin.StepDestroy)

	t.Log("a rotation comes first by mistake, and the re-encryption still reaches every object")
	s.operate(report)
	rotated := address()
	printed := s.Shell("shop", reencrypt.Text)
	if address() == rotated {
		t.Errorf("the transit value was not re-encrypted:\n%s", printed)
	}
	s.operate(report)
	catchUp()
	s.acknowledgeLostRecords(destroy.Machines)
	printed, codes := s.try(destroy)
	if s.wantText(printed, "only re-encryption helps"); slices.Max(codes) != 0 {
		t.Errorf("got the exit codes %v, want 0", codes)
	}
	s.finish("n3", destroy.Machines...)
	s.wantJointExposure(admin.StepFinished)
	stopReader()
	e2e.OrFatal(t, s.readInvoices())
	if got, err := transit.Decrypt(s.Ctx, keys, address(), binding); string(got) != "Lyon" {
		t.Errorf("got %q and error %v, want the address", got, err)
	}
}

func (s *incident) wantJointExposure(step admin.ExposureStep) {
	s.Helper()
	for node, other := range map[string]string{"n3": "n4", "n4": "n3"} {
		e := s.exposure(node)
		if e.Step != step || !slices.Equal(e.Keysets[0].DecryptsWith, []string{other}) || !strings.Contains(e.Advice, "re-encrypt") {
			s.Errorf("got %+v, want the step %s, %s as the other disk, and a re-encryption", e, step, other)
		}
	}
}
