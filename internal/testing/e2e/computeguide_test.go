package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of docs/compute.md run as written.
func TestComputeGuide(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s := newOrdersSite(t)
	for _, client := range []string{"supplier", "accounts"} {
		s.run(client, "tae-client init --name NAME --encryption-checks full ../n?/n?.pub")
		for _, node := range ordersNodes {
			s.run(node, "tae-node client add ../"+client+"/"+client+".pub --dir node")
		}
	}
	key := func(client string) string {
		return regexp.MustCompile(`ed25519:\w+`).FindString(s.read(filepath.Join(s.home(client), client+".pub")))
	}
	s.replace = append(s.replace, "SHOP_KEY", key("shop"), "SUPPLIER_KEY", key("supplier"))
	blocks := pageBlocks(t, "compute.md", "## Usage")
	s.followOn("author", blocks[:2]...)
	hashes := regexp.MustCompile(`\w{64}`).FindAllString(s.run("author", "tae-client compute check cost.yaml cost.formula"), -1)
	if len(hashes) != 2 {
		t.Fatalf("got the hashes %q, want two", hashes)
	}
	s.replace = append(s.replace, "DATASET_HASH", hashes[0], "FORMULA_HASH", hashes[1])
	s.before = func(machine string, block pageBlock) {
		s.run(machine, "cp ../author/cost.* .")
		if strings.Contains(block.text, "compute run") {
			s.run(machine, "cp ../shop/*.tab ../supplier/*.tab .")
		}
	}
	s.follow(blocks[2:]...)
}

// The commands of docs/scalar-product.md run as written.
func TestScalarProductGuide(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	newPageReader(t).follow(pageBlocks(t, "scalar-product.md", "## Use")...)
	newPageReader(t).follow(pageBlocks(t, "scalar-product.md", "## Count an intersection")...)
}
