package migrate

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/internal/sql/sqlcells"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

// longest3 is the length in characters of the longest tae3 value of 32 bytes, in epochs 1 to 9.
const longest3 = 681

func newFixture3(t *testing.T) *fixture {
	c := taetest.NewCluster(t, 3, 2, taetest.WithTAE3())
	return &fixture{T: t, cluster: c, keyset: c.Client("app").Keyset("default")}
}

// columnOf returns a column with these cells, and a function that measures the longest.
func (f *fixture) columnOf(cells ...string) (*sqlcells.Store, func() int) {
	db := sqltest.Open(f, sqltest.SQLite(f))
	sqltest.Exec(f, db, "CREATE TABLE t (id INTEGER PRIMARY KEY, data); INSERT INTO t (data) VALUES ('"+strings.Join(cells, "'), ('")+"')")
	store, err := sqlcells.Column(f.Context(), db, "t", nil, "data", sqlcells.Options{})
	f.must(err)
	return store, func() int { return sqltest.Value[int](f, db, "SELECT max(length(data)) FROM t") }
}

func TestNoValueExceedsTheStatedLength(t *testing.T) {
	testtier.Slow(t)
	f := newFixture3(t)
	reference, err := os.ReadFile("../../../docs/reference/http-api.md")
	f.must(err)
	if row := fmt.Sprintf("| tae3, any | %d to %d |", len(f.taeSeal(strings.Repeat("m", 32))), longest3); !strings.Contains(string(reference), row) {
		t.Errorf("the reference lacks the row %s", row)
	}

	const values = 2*format.MaxTogether3 + 1
	singles := make([]string, values)
	var callers sync.WaitGroup
	for i := range singles {
		callers.Go(func() {
			object, err := f.keyset.Encrypt(t.Context(), make([]byte, 32), nil)
			if singles[i] = string(transit.AppendCiphertext(nil, object, 1)); err != nil || len(singles[i]) > longest3 {
				t.Errorf("a concurrent call: got %d characters, %v", len(singles[i]), err)
			}
		})
	}
	callers.Wait()

	store, longest := f.columnOf(slices.Repeat([]string{mockSeal(strings.Repeat("m", 32), "")}, values)...)
	f.must(f.migration(f.vault).Column(t.Context(), Column{Store: store}))
	if got := longest(); got != longest3 {
		t.Errorf("batches: got up to %d characters, want %d", got, longest3)
	}

	f.cluster.Rotate("default")
	store, longest = f.columnOf(singles...)
	rotated, err := rotatetest.RotateAll(t, f.cluster.Client("app").Keyset("default"), store, client.RotateOptions{})
	if got := longest(); err != nil || len(rotated) != values || got != longest3 {
		t.Errorf("a rotation: got %d values of up to %d characters, %v; want %d", len(rotated), got, err, longest3)
	}
}

// A narrowColumn has room for a value that was alone in its request, and notes the longest that it is shown.
type narrowColumn struct {
	*sqlcells.Store
	longest int
}

func (c *narrowColumn) LimitsLength(string) bool { return true }

func (c *narrowColumn) CheckLength(_ string, cell []byte) error {
	if c.longest = max(c.longest, len(cell)); len(cell) > 400 {
		return fmt.Errorf("too narrow for %d", len(cell))
	}
	return nil
}

// A run that fits must not fail for what a later one may write.
func TestDryRunsAdviseTheStatedLength(t *testing.T) {
	f, plaintext := newFixture3(t), strings.Repeat("m", 32)
	for _, mixed := range []bool{false, true} {
		store, _ := f.columnOf(mockSeal(plaintext, ""))
		column := &narrowColumn{Store: store}
		m, _ := f.configured(f.vault, Config{DryRun: true, Mixed: mixed})
		f.must(m.Column(t.Context(), Column{Store: store, Fits: column.CheckLength}))
		if column.longest != longest3 || m.Summary != (Summary{Migrated: 1}) {
			t.Errorf("mixed %t: got %d characters and %v, want %d", mixed, column.longest, m.Summary, longest3)
		}
	}

	store, _ := f.columnOf(f.taeSeal(plaintext))
	f.cluster.Rotate("default")
	k := f.cluster.Client("app").Keyset("default")
	for _, reencrypt := range []*client.Reencryption{nil, {To: k}} {
		column := &narrowColumn{Store: store}
		results, err := rotatetest.RotateAll(t, k, column, client.RotateOptions{DryRun: true, Reencrypt: reencrypt})
		if err != nil || len(results) != 1 || results[0].Err != nil || column.longest != longest3 {
			t.Errorf("re-encryption %t: got %d characters, %v and %v; want %d", reencrypt != nil, column.longest, results, err, longest3)
		}
	}
}
