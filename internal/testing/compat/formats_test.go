package compat

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// The formats that 0.2.0 added share one cluster, since starting it takes longer than they do.
func TestFormatsOfSecondReleaseOpen(t *testing.T) {
	t.Parallel()
	f := v020.unpack(t)
	f.start()
	for _, format := range []struct {
		name string
		open func(fixture)
	}{
		{"volumes", fixture.openVolumes},
		{"columns", func(f fixture) { f.openColumns("sqlite:columns.db") }},
		{"eras", fixture.openEras},
		{"audit IDs", fixture.findAuditID},
		{"scalar products", fixture.openScalarProducts},
		{"descriptors", fixture.openDescriptors},
	} {
		t.Run(format.name, func(t *testing.T) { format.open(fixture{t, f.dir}) })
	}
}

func (f fixture) openVolumes() {
	export := func() {
		for _, volume := range f.glob("volumes/*", 2) {
			if !bytes.Equal(f.run(0, "tae-client", "volume", "export", volume, "-"), f.read("image")) {
				f.Errorf("%s differs from its image", volume)
			}
		}
	}
	export()
	f.run(20, "tae-client", "rotate", "--check", "volumes")
	f.run(0, "tae-client", "rotate", "volumes")
	f.run(0, "tae-client", "rotate", "--check", "volumes")
	export()
}

func (f fixture) openEras() {
	f.serve("eras", 64)
	objects := f.glob("eras/*", 3)
	f.decrypt(0, objects)
	f.run(0, "tae-client", "rotate", "--keyset", "eras", "eras")
	f.decrypt(0, objects)
}

// findAuditID requires that an object's ID still leads to the decryption that the release logged.
func (f fixture) findAuditID() {
	var header struct {
		ID string `json:"audit_id"`
	}
	f.check(json.Unmarshal(f.run(0, "tae-client", "inspect", "--json", "objects/ring.short.lattice-file"), &header))
	found := f.run(0, "tae-node", "audit", "find", "--json", "--op", "decrypt", "--object", header.ID,
		"cluster/n1/audit", "cluster/n2/audit", "cluster/n3/audit")
	var got, want struct {
		TS, Node, Client, Op, Keyset, Object string
		Seq, Epoch                           int
	}
	f.check(json.NewDecoder(bytes.NewReader(found)).Decode(&got))
	f.check(json.NewDecoder(bytes.NewReader(f.read("decryption.json"))).Decode(&want))
	if got != want {
		f.Errorf("found %+v, want %+v", got, want)
	}
}

func (f fixture) openScalarProducts() {
	f.run(0, "tae-client", "dot", "respond", "-o", "dot/new", "dot/request", "dot/vector")
	for _, response := range []string{"dot/response", "dot/new"} {
		f.check(os.WriteFile(f.path("dot/copy"), f.read("dot/state"), 0o600))
		if got := f.run(0, "tae-client", "dot", "open", "--state", "dot/copy", response); string(got) != "14\n" {
			f.Errorf("%s: got %q, want 14", response, got)
		}
	}
}

func (f fixture) openDescriptors() {
	f.run(0, "tae-client", append([]string{"init", "--name", "other", "--dir", "other"}, f.glob("descriptors/n?.pub", len(nodes))...)...)
	if cluster := string(f.read("other/cluster.yaml")); strings.Count(cluster, ".example.org") != len(nodes) {
		f.Errorf("the cluster file lacks the nodes' addresses:\n%s", cluster)
	}
	f.run(0, "tae-node", "client", "add", "descriptors/app.pub", "--grant", "ring=decrypt", "--dir", "cluster/n1")
	f.run(0, "tae-node", "policy", "test", "app", "ring", "decrypt", "--dir", "cluster/n1")
}
