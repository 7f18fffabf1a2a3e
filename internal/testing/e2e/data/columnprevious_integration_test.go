//go:build system && integration

package data

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
)

// The two releases take turns on one pope index, whose triggers each must be able to replace and drop.
func TestIntegrationPOPEOfPreviousVersion(t *testing.T) {
	programs := os.Getenv(e2e.PreviousVar)
	if programs == "" {
		t.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	c := newColumnClient(t, sqltest.StartPostgres(t).URL)
	current := func(want, words string) { c.run(0, want, words) }
	previous := func(want, words string) {
		t.Helper()
		args := c.args(words, "--config", c.cluster.ClientConfig(), "--keyset", "files")
		out, err := exec.CommandContext(t.Context(), filepath.Join(programs, "tae-client"), args...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%s: %v, want %q:\n%s", words, err, want, out)
		}
	}
	const encrypt = "column encrypt --column pay --type int --index pope --drop-plaintext"
	reloadAndSearch := func() {
		c.exec("CREATE TABLE saved AS TABLE staff; TRUNCATE staff; INSERT INTO staff TABLE saved; DROP TABLE saved")
		for _, run := range []func(want, words string){previous, current} {
			run("id\n7\n", "column query --select id --where pay=70")
			run("faults: 0", "column check")
		}
	}
	c.exec("CREATE TABLE staff (id int PRIMARY KEY, pay int); INSERT INTO staff SELECT i, 10 * i FROM generate_series(1, 200) i")

	previous("rows encrypted: 200", encrypt)
	current("rows encrypted: 0", encrypt)
	previous("rows encrypted: 0", encrypt)
	reloadAndSearch()

	previous("rows reindexed: 200", "column reindex --column pay")
	current("rows encrypted: 0", encrypt)
	reloadAndSearch()

	previous("rows decrypted: 200", "column decrypt --column pay")
	c.exec("UPDATE staff SET pay = pay")
	c.exec("CREATE TABLE saved AS TABLE staff; TRUNCATE staff; INSERT INTO staff TABLE saved; DROP TABLE saved")
	current("rows encrypted: 200", encrypt)
	current("id\n7\n", "column query --select id --where pay=70")

	previous("id\n7\n", "column query --select id --where pay=70")
	previous("rows reindexed: 200", "column reindex --column pay")
	current("faults: 0", "column check")
}
