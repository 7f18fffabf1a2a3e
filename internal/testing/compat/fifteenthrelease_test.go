package compat

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// serveOrders runs only the given nodes of the cluster "received", so that a decryption needs each.
func (f fixture) serveOrders(names ...string) {
	for _, name := range names {
		f.runNode(name)
	}
	for _, name := range names {
		_ = f.command("tae-node", "keyset", "serve", "orders", "--dir", "cluster/"+name).Run() // as in serve
		f.await(f.path("cluster/"+name), "orders", 4, keystate.Active)
	}
}

// pipe gives a file to tae-node as its standard input, and requires success.
func (f fixture) pipe(file, args string) {
	f.Helper()
	cmd := f.command("tae-node", strings.Fields(args)...)
	cmd.Stdin = bytes.NewReader(f.read(file))
	if out, err := cmd.CombinedOutput(); err != nil {
		f.Fatalf("%s: %v\n%s", args, err, out)
	}
}

// useReceivedNode requires that n3 has its shares, its backup key and its archived epochs.
func (f fixture) useReceivedNode() {
	f.serveOrders("n3", "n4")
	f.decrypt(0, []string{"orders.short.3"})

	code := strings.TrimSpace(string(f.read("n3.code")))
	f.run(0, "tae-node", "backup", "confirm", code, "--dir", "cluster/n3")
	f.run(0, "tae-node", "backup", "open", "backups/n3", "--identity", "n3.key", "--keyset", "orders", "--epoch", "1")
}

func TestReleasedReceivedNodeRuns(t *testing.T) {
	v0150.onward(t, func(f fixture) { f.recommended("received").useReceivedNode() })
}

func TestReleasedStreamIsReceived(t *testing.T) {
	v0150.onward(t, func(f fixture) {
		f = f.recommended("received")
		for _, name := range []string{"cluster/n3", "backups/n3", "n3.passphrase"} {
			f.check(os.RemoveAll(f.path(name)))
		}

		f.pipe("n3.stream", "backup receive --no-start --dir cluster/n3 --passphrase-file n3.passphrase --backup-dir backups/n3")
		// The stream has the frozen ports.
		f.check(os.WriteFile(f.path("cluster/n3/cluster.yaml"), f.read("cluster/n4/cluster.yaml"), 0o600))
		f.useReceivedNode()
	})
}

func TestReleasedBundlesRecall(t *testing.T) {
	v0150.onward(t, func(f fixture) {
		f = f.recommended("received")
		f.serveOrders("n1", "n2")
		destroyed := []string{"orders.short.1", "orders.short.2"}
		f.decrypt(13, destroyed)

		for _, n := range []string{"n1", "n2"} {
			f.pipe(n+".bundle", "keyset recall --client shop --for 1h --dir cluster/"+n)
		}
		f.decrypt(0, destroyed)
	})
}

func TestReleasedCancelledWaitKeepsItsLength(t *testing.T) {
	v0150.onward(t, func(f fixture) {
		list := f.recommended("received").runNode("n2").Keysets
		advisesTheWait := func(k admin.KeysetInfo) bool {
			return k.Epoch == 3 && k.Destruction != nil && strings.Contains(k.Destruction.Command, "--after 9d")
		}
		if !slices.ContainsFunc(list, advisesTheWait) {
			f.Errorf("got %+v, want the advice to wait 9d for epoch 3", list)
		}
	})
}

func TestReleasedAuditAddressesAndMarkerAreRead(t *testing.T) {
	v0150.onward(t, func(f fixture) {
		f = f.recommended("received")
		logs := f.glob("cluster/n?/audit", 3) // n3 has not run since it was received
		f.run(0, "tae-node", append([]string{"audit", "verify"}, logs...)...)

		found := f.run(0, "tae-node", append([]string{"audit", "find", "--json", "--op", "decrypt"}, logs...)...)
		const address = `"127.0.0.1"`
		want := bytes.Count(f.read("decryptions.json"), []byte(address))
		if got := bytes.Count(found, []byte(address)); got != want || want == 0 {
			f.Errorf("got %d addresses, want %d and some, in %s", got, want, found)
		}

		// The exit code is beside the point: the nodes are not running.
		report, _ := f.command("tae-node", "doctor", "--dir", "cluster/n1").Output()
		if !bytes.Contains(report, []byte("says that a collector copies the log")) {
			f.Errorf("doctor does not honour the marker:\n%s", report)
		}
	})
}

// startTransit runs the server for tests until the test ends, and returns its URL.
func (f fixture) startTransit(flags ...string) (url string) {
	dev := f.command("tae-node", append([]string{"dev", "--recommended", "--dir", "cluster", "--transit", "127.0.0.1:0"}, flags...)...)
	dev.Env = append(dev.Env, "VAULT_DEV_ROOT_TOKEN_ID=frozen")
	dev.Stderr = f.Output()
	dev.Cancel = func() error { return dev.Process.Signal(syscall.SIGTERM) }
	out, err := dev.StdoutPipe()
	f.check(err)
	f.check(dev.Start())
	f.Cleanup(func() { _ = dev.Wait() })

	for lines := bufio.NewScanner(out); lines.Scan(); {
		if lines.Text() == "ready" {
			return url
		}
		url = lines.Text()
	}
	f.Fatal("the server ended before it was ready")
	return ""
}

// transitData has the fields of the server's responses that the tests compare.
type transitData struct {
	Plaintext     []byte
	LatestVersion int `json:"latest_version"`
}

// callTransit requires a status of the server for tests.
func (f fixture) callTransit(status int, method, url, body string) transitData {
	f.Helper()
	request, err := http.NewRequestWithContext(f.Context(), method, url, strings.NewReader(body))
	f.check(err)
	request.Header.Set("X-Vault-Token", "frozen")
	got, err := http.DefaultClient.Do(request)
	f.check(err)
	defer got.Body.Close()
	if got.StatusCode != status {
		f.Fatalf("%s %s: got %s, want %d", method, url, got.Status, status)
	}

	var response struct{ Data transitData }
	f.check(json.NewDecoder(got.Body).Decode(&response))
	return response.Data
}

// decryptTransit requires a status for the value in a file, and with 200 its plaintext.
func (f fixture) decryptTransit(status int, url, file string) {
	f.Helper()
	got := f.callTransit(status, http.MethodPost, url, fmt.Sprintf(`{"ciphertext":%q}`, f.read(file)))
	if status == http.StatusOK && !bytes.Equal(got.Plaintext, f.read("short")) {
		f.Errorf("%s decrypts to %q", file, got.Plaintext)
	}
}

func TestReleasedTransitServerRestarts(t *testing.T) {
	v0150.onward(t, func(f fixture) {
		f = f.within("transit")
		f.replacePorts()
		engine := f.startTransit() + "/v1/transit/"

		f.decryptTransit(http.StatusOK, engine+"decrypt/kept", "value")
		if got := f.callTransit(http.StatusOK, http.MethodGet, engine+"keys/kept", ""); got.LatestVersion != 2 {
			f.Errorf("got version %d, want 2", got.LatestVersion)
		}
		f.callTransit(http.StatusNotFound, http.MethodGet, engine+"keys/deleted", "")
	})
}
