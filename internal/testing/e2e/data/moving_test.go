//go:build system

package data

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/workspace"
)

func TestCheckNoneLeft(t *testing.T) {
	t.Parallel()
	cluster, _ := e2e.RotateCluster(t, 3)
	c, dir, data := e2e.FilesClient{T: t, Config: cluster.ClientConfig()}, t.TempDir(), t.TempDir()
	write := func(path string, content []byte) { e2e.OrFatal(t, os.WriteFile(path, content, 0o600)) }
	inventory := filepath.Join(dir, "stores.yaml")
	write(inventory, fmt.Appendf(nil, "version: 1\nkeyset: files\nstores: [{name: invoices, path: %q, writers: [dev], allow_skipped: true}]\n", data))
	check := func(code int, ofPath, ofInventory string) {
		t.Helper()
		c.Run(code, ofPath, nil, "rotate", "--check", "--none-left", data)
		c.Run(code, ofInventory, nil, "rotate", "--check", "--none-left", "--stores", inventory)
	}
	c.Run(2, "requires --check", nil, "rotate", "--none-left", data)
	c.Run(2, "--allow-skipped cannot be combined", nil, "rotate", "--check", "--none-left", "--allow-skipped", data)
	c.Run(20, "no object of any keyset", nil, "rotate", "--check", "--none-left", "--stores", inventory)

	object := c.Run(0, "", []byte("secret"), "encrypt", "--aad", "row 1")
	write(filepath.Join(data, "a"), object)
	c.Run(0, "", nil, "rotate", "--check", data)
	check(20, "do not delete keyset files yet", `store "invoices": 1 left behind`)
	c.Run(20, "--move-on-rewrap", nil, "rotate", "--reencrypt", "--to-keyset", "default", data)
	c.Run(0, "", nil, "rotate", "--reencrypt", "--to-keyset", "default", "--aad", "row 1", data)
	check(0, "0 of 0 objects left behind", "keyset files: none left")
	c.Run(0, "secret", nil, "decrypt", "--also-decrypt", "default", "--aad", "row 1", filepath.Join(data, "a"))

	var archive bytes.Buffer
	w := gzip.NewWriter(&archive)
	_, err := w.Write([]byte("notes"))
	e2e.OrFatal(t, err)
	e2e.OrFatal(t, w.Close())
	write(filepath.Join(data, "old.gz"), archive.Bytes())
	check(20, "1 of the skipped items", "allow_skipped does not apply")
	var summary struct {
		OK     bool
		Stores []struct{ Verdict string }
	}
	out := c.Run(20, "", nil, "rotate", "--check", "--none-left", "--json", "--stores", inventory)
	if err := json.Unmarshal(out, &summary); err != nil || fmt.Sprint(summary) != "{false [{not_examined}]}" {
		t.Errorf("got %s, %v", out, err)
	}

	reported := func() bool {
		out, err := exec.Command(filepath.Join(e2e.Bin, "tae-node"), "keyset", "usage", "files", "--dir", cluster.NodeDirs()[0]).Output()
		e2e.OrFatal(t, err)
		return strings.Contains(string(out), "invoices")
	}
	if reported() {
		t.Error("the check has sent a report")
	}
	if c.Run(20, "", nil, "rotate", "--check", "--stores", inventory); !reported() {
		t.Error("an ordinary check has sent none")
	}
}

func TestColumnMoveCommand(t *testing.T) {
	t.Parallel()
	c := newColumnClient(t, sqltest.SQLite(t))
	c.exec("CREATE TABLE staff (id integer PRIMARY KEY, pay integer); INSERT INTO staff VALUES (1, 5), (2, 7)")
	c.run(0, "", "column encrypt --column pay --type int --index equal --drop-plaintext")
	c.run(20, "use `tae-client column move`", "rotate --reencrypt --to-keyset default --column pay_enc")
	c.run(2, "give --to-keyset", "column move --column pay")
	c.run(2, "--also-decrypt", "column query --also-decrypt a,,b")

	c.run(0, "rows moved: 0", "column move --column pay --to-index-keyset default")
	c.run(13, "name the keysets that the column leaves", "column move --column pay --to-index-keyset files")
	c.run(0, "2,7", "column query --also-decrypt default --where pay=7")
	c.run(0, `"moved": 2`, "column move --column pay --keyset files --index-keyset default --to-keyset default --json")
	c.run(0, "", "rotate --check --none-left --column pay_enc")

	c.run(0, "index key: stays in keyset default", "column move --column pay --keyset default --index-keyset default --to-keyset files --to-index-keyset default --dry-run")
	c.run(0, "rows moved: 2", "column move --column pay --keyset default --to-keyset files")
	c.run(0, "2,7", "column query --where pay=7")
	c.run(20, "3 left behind", "rotate --check --none-left --column pay_enc")

	c.exec("CREATE TABLE history (n integer PRIMARY KEY, id integer, pay_enc blob); INSERT INTO history SELECT id, 1, pay_enc FROM staff")
	moveCopies := func(code int, want, flags string) {
		t.Helper()
		args := append(c.args("column move --column pay --to-keyset default "+flags), "--table", "history")
		e2e.FilesClient{T: t, Config: c.cluster.ClientConfig()}.Run(code, want, nil, args...)
	}
	moveCopies(2, "require --copy-of", "--copy-key-columns n")
	moveCopies(20, "--copy-key-columns", "--copy-of staff")
	moveCopies(0, "rows moved: 1", "--copy-of staff --copy-key-columns n")

	// A key of NULL, a cell that is no object, a truncated one, and one of another row.
	for _, first := range []string{"NULL, pay_enc", "1, x'00'", "1, 'text'", "1, substr(pay_enc, 1, 60)", "2, pay_enc"} {
		c.exec("DELETE FROM history; INSERT INTO history SELECT 1, " + first + " FROM staff WHERE id = 1; INSERT INTO history SELECT 2, NULL, pay_enc FROM staff WHERE id = 2")
		moveCopies(20, "of which 2 failed", "--copy-of staff")
	}
}

func TestMoveWithContext(t *testing.T) {
	t.Parallel()
	cluster, _ := e2e.RotateCluster(t, 3)
	c := e2e.FilesClient{T: t, Config: cluster.ClientConfig()}
	aad, value := filepath.Join(t.TempDir(), "aad"), filepath.Join(t.TempDir(), "value")
	bound, err := transit.BindContext([]byte("eu"), []byte("row"))
	e2e.OrFatal(t, err)
	e2e.OrFatal(t, os.WriteFile(aad, bound, 0o600))
	c.Run(0, "", []byte("secret"), "encrypt", "--aad-file", aad, "-o", value)
	c.Run(20, "--context", nil, "rotate", "--reencrypt", "--to-keyset", "default", "--aad", "row", value)
	c.Run(0, "", nil, "rotate", "--reencrypt", "--to-keyset", "default", "--aad", "row", "--context", "ZXU=", value)
	c.Run(0, "secret", nil, "decrypt", "--also-decrypt", "default", "--aad", "row", "--context", "ZXU=", value)
	c.Run(0, "", nil, "rotate", "--check", "--none-left", value)
}

func TestAgentKeyKeysetsUsage(t *testing.T) {
	t.Parallel()
	c := e2e.FilesClient{T: t, Config: filepath.Join(t.TempDir(), "client.yaml")}
	for flags, want := range map[string]string{
		"--key-keysets orders":                                 "write NAME=KEYSET",
		"--key-keysets orders=":                                "--key-keysets",
		"--key-keysets orders=a --key-keysets orders=b":        "twice",
		"--key-keysets orders=a --move-on-rewrap orders":       "needs --key-keysets orders=NEW,OLD",
		"--key-keysets orders=a" + strings.Repeat(",more", 16): "at most 16",
	} {
		c.Run(2, want, nil, append([]string{"agent", "--socket", filepath.Join(workspace.ShortDir(t), "s")}, strings.Fields(flags)...)...)
	}
}
