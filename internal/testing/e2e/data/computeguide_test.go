//go:build system

package data

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// The commands of docs/compute.md run as written.
func TestComputeGuide(t *testing.T) {
	t.Parallel()
	s := e2e.NewOrdersSite(t)
	publicKey := regexp.MustCompile(`ed25519:\w+`)
	shopKey := publicKey.FindString(s.Shell("n1", "tae-node access export --dir node"))
	for _, client := range []string{"supplier", "accounts"} {
		s.Shell(client, "tae-client init --name NAME --encryption-checks full ../n?/n?.pub")
		s.AddClient(client, "")
	}
	s.Replace = append(s.Replace, "SHOP_KEY", shopKey, "SUPPLIER_KEY", publicKey.FindString(s.Read(filepath.Join(s.Home("supplier"), "supplier.pub"))))
	blocks := e2e.PageBlocks(t, "compute.md", "## Usage")
	s.FollowOn("author", blocks[:2]...)
	hashes := regexp.MustCompile(`\w{64}`).FindAllString(s.Shell("author", "tae-client compute check cost.yaml cost.formula"), -1)
	if len(hashes) != 2 {
		t.Fatalf("got the hashes %q, want two", hashes)
	}
	s.Replace = append(s.Replace, "DATASET_HASH", hashes[0], "FORMULA_HASH", hashes[1])
	s.Before = func(machine string, block e2e.PageBlock) {
		if !block.Access {
			s.Shell(machine, "cp ../author/cost.* .")
		}
		if strings.Contains(block.Text, "compute run") {
			s.Shell(machine, "cp ../shop/*.tab ../supplier/*.tab .")
		}
	}
	s.Follow(blocks[2:]...)

	s.Before = nil
	s.Replace = append(s.Replace, "/var/invoices", s.Home("invoices"))
	s.Shell("shop", "tae-client encrypt -o ../invoices/quantities.tae quantities.csv")
	prepareRotation(s)
	s.FollowOn("rotator", e2e.PageBlocks(t, "compute.md", "## Rotation and changes of keys")...)
	if printed := s.Shell("rotator", "tae-client rotate --stores stores.yaml"); strings.Contains(printed, "supplier") {
		t.Errorf("the inventory does not account for the supplier:\n%s", printed)
	}
	s.Follow(blocks[len(blocks)-1]) // the tables of a retired epoch still work
}

// prepareRotation adds the client rotator, and creates epoch 2.
func prepareRotation(s *e2e.OrdersSite) {
	s.Shell("rotator", "tae-client init --name rotator --keyset orders --encryption-checks full ../n?/n?.pub")
	s.AddClient("rotator", "orders: {rotate: true}")
	s.Shell("n1", "tae-node keyset rotate orders --no-wait --dir node")
	s.AwaitProposal("n2", 2)
	s.Shell("n2", "tae-node keyset accept orders --threshold 2 --members n1,n2,n3,n4 --dir node")
	s.AwaitEpoch(2)
}

// The commands of docs/scalar-product.md run as written.
func TestScalarProductGuide(t *testing.T) {
	t.Parallel()
	e2e.NewPageReader(t).Follow(e2e.PageBlocks(t, "scalar-product.md", "## Use")...)

	r := e2e.NewPageReader(t)
	recipe := e2e.PageBlocks(t, "scalar-product.md", "## Count an intersection")[0].Text
	for _, only := range []string{"own", "agreed"} {
		r.Save(only, only, "ann\n")
		if r.Command(only, recipe).Run() == nil {
			t.Errorf("the command succeeds with only the file %s", only)
		}
	}

	for party, names := range map[string]string{"requester": "ann\n\ncy\ndee\n", "responder": "eve\r\ndee \r\n\r\nann"} {
		r.Save(party, "agreed", "ann\nbob\ncy\ndee\n\neve\n")
		r.Save(party, "own", names)
		r.Shell(party, recipe)
	}
	r.Shell("requester", "tae-client dot request --max 1 --state state -o ../request vector.csv")
	r.Shell("responder", "tae-client dot respond -o ../response ../request vector.csv")
	r.Shell("requester", "tae-client dot open --state state ../response | grep -x 2")
}
