package compat

import (
	"bytes"
	"os"
	"regexp"
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
)

// TestReleasedClusterOpens decrypts and rotates these objects.
func TestReleasedTrailersVerifyWithoutAKey(t *testing.T) {
	v0180.onward(t, func(f fixture) {
		streams := append(f.glob("objects/*-file", 10), f.glob("objects/*-pipe", 10)...)
		f.run(0, "tae-client", append([]string{"token", "headers", "--read-data"}, streams...)...)

		for _, name := range streams {
			object := f.read(name)
			object[len(object)/2] ^= 1
			f.check(os.WriteFile(f.path(name), object, 0o600))
			f.run(20, "tae-client", "token", "headers", "--read-data", name)
		}
	})
}

// TestFormatsOfSecondReleaseOpen searches these columns.
func TestReleasedColumnsHaveFormat3(t *testing.T) {
	v0180.onward(t, func(f fixture) {
		var lowest, count int
		db := sqltest.Open(f, "sqlite:"+f.path("columns.db"))
		f.check(db.QueryRowContext(f.Context(), "SELECT min(version), count(*) FROM tae_columns").Scan(&lowest, &count))
		if lowest != 3 || count != 6 {
			f.Errorf("got %d columns, the oldest of format %d; want 6 of format 3", count, lowest)
		}

		f.start()
		for _, table := range []string{"staff", "accounts"} {
			f.run(0, "tae-client", "column", "check", "--db", "sqlite:columns.db", "--table", table)
		}
	})
}

func TestReleasedThirdHeaderOverrulesEarlierOnes(t *testing.T) {
	v0180.onward(t, func(f fixture) {
		f.add("rekeyed")
		f.start()
		volume, earlier := f.read("rekeyed/volume"), f.read("rekeyed/earlier-headers")
		if bytes.HasPrefix(volume, earlier) {
			f.Fatal("the rekey has not changed the headers")
		}
		copy(volume, earlier)
		f.check(os.WriteFile(f.path("rekeyed/restored"), volume, 0o600))

		for _, name := range []string{"rekeyed/volume", "rekeyed/restored"} {
			if !bytes.Equal(f.run(0, "tae-client", "volume", "export", name, "-"), f.read("image")) {
				f.Errorf("%s differs from its image", name)
			}
		}
	})
}

// TestReleasedDefaultsKeepWorking uses this grant with the key that it names. A grant of 0.17.0 names none.
func TestReleasedGrantIsForItsKey(t *testing.T) {
	v0170.onward(t, func(f fixture) {
		f = f.separate("plain", nodes)
		f.run(0, "tae-client", "init", "--name", "later", "--keyset", "orders", "--dir", "later", "--cluster", "cluster/cluster.yaml")
		key := regexp.MustCompile(`ed25519:\w+`)
		granted, later := key.Find(f.read("support/support.pub")), key.Find(f.read("later/later.pub"))
		for _, n := range nodes {
			file := "cluster/" + n + "/cluster.yaml"
			f.check(os.WriteFile(f.path(file), bytes.Replace(f.read(file), granted, later, 1), 0o600))
			f.runNode(n)
		}
		f.serve("orders", 3)

		code := 11
		if f.release == v0170 {
			code = 0
		}
		f.run(code, "tae-client", "decrypt", "--config", "later/client.yaml", "--aad", "frozen", "objects/orders.short.message")
	})
}

func TestReleasedNodeRequiresItsAuditLog(t *testing.T) {
	v0180.onward(t, func(f fixture) {
		f = f.separate("plain", nodes)
		f.check(os.RemoveAll(f.path("cluster/n1/audit")))

		out, err := f.command("tae-node", "run", "--dir", "cluster/n1").CombinedOutput()
		if err == nil || !bytes.Contains(out, []byte("lacks this node's audit log")) {
			f.Fatalf("got %v, want a refusal:\n%s", err, out)
		}

		f.check(os.Remove(f.path("cluster/n1/audit.begun")))
		f.runNode("n1")
	})
}
