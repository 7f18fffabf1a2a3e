package compat

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestReleasedEnginesKeepTheirKeys(t *testing.T) {
	v0160.onward(t, func(f fixture) {
		f = f.within("likevault")
		f.replacePorts()
		url := f.startTransit("--like-vault") + "/v1/"

		f.decryptTransit(http.StatusOK, url+"transit/decrypt/Numbers", "transit.value")
		f.decryptTransit(http.StatusOK, url+"cards/eu/decrypt/Numbers", "cards.value")
		f.decryptTransit(http.StatusBadRequest, url+"transit/decrypt/Numbers", "cards.value")
		f.decryptTransit(http.StatusNotFound, url+"disabled/decrypt/Numbers", "disabled.value")
	})
}

func TestReleasedAllowanceCountsFromThen(t *testing.T) {
	v0160.onward(t, func(f fixture) {
		f = f.within("allowed")
		f.replacePorts()
		counting := []string{"n1", "n2"}
		for _, n := range counting {
			f.runNode(n)
		}
		for _, n := range counting {
			_ = f.command("tae-node", "keyset", "serve", "ring", "--dir", "cluster/"+n).Run() // as in serve
			f.await(f.path("cluster/"+n), "ring", 1, keystate.Active)
		}

		const object = "ring.short.file"
		f.decrypt(0, []string{object, object, object})
		refusal, err := f.command("tae-client", "decrypt", "--keyset", "ring", "--aad", "frozen", object).CombinedOutput()
		if err == nil || !bytes.Contains(refusal, []byte("allow-decryptions")) {
			f.Errorf("a fourth read: got %v, want an exhausted budget\n%s", err, refusal)
		}
	})
}

func TestReleasedHoldNamesItsReader(t *testing.T) {
	v0160.onward(t, func(f fixture) {
		f = f.within("allowed")
		f.replacePorts()
		list := f.runNode("n1").Keysets

		heldByDev := func(k admin.KeysetInfo) bool {
			const wait = 9 * 24 * time.Hour
			return k.HeldByRead() && k.Destruction.HeldBy == "dev" && k.Destruction.HeldWaitSeconds == wait.Seconds()
		}
		if !slices.ContainsFunc(list, heldByDev) {
			f.Errorf("got %+v, want a wait of 9d that dev has held", list)
		}
	})
}

// The entries of a read of seeds have no quorum, which must not make a log seem absent.
func TestReleasedReadsOfSeedsAreFound(t *testing.T) {
	v0160.onward(t, func(f fixture) {
		frozen := f.read("decryption.json")
		var read struct{ TS time.Time }
		f.check(json.NewDecoder(bytes.NewReader(frozen)).Decode(&read))
		until := read.TS.Add(10 * time.Second).Format(time.RFC3339) // the logs do not reach the present

		args := strings.Fields("audit find --json --cluster cluster/cluster.yaml --keyset ring --op decrypt --until " + until)
		var warnings bytes.Buffer
		find := f.command("tae-node", append(args, f.glob("cluster/n?/audit", len(nodes))...)...)
		find.Stderr = &warnings
		found, err := find.Output()
		f.check(err)

		const entry = `"op":"decrypt"`
		want := bytes.Count(frozen, []byte(entry))
		if got := bytes.Count(found, []byte(entry)); got != want || want == 0 || bytes.Contains(found, []byte(`"quorum"`)) {
			f.Errorf("got %d entries, want %d and some, without a quorum, in %s", got, want, found)
		}
		if bytes.Contains(warnings.Bytes(), []byte("warning")) {
			f.Errorf("got %s", &warnings)
		}
	})
}
