package compat

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/s3test"
)

// The formats that 0.2.0 added share one cluster, since starting it takes longer than they do.
func TestFormatsOfSecondReleaseOpen(t *testing.T) { v020.onward(t, fixture.openSecondFormats) }

func (f fixture) openSecondFormats() {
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
		f.Run(format.name, func(t *testing.T) { format.open(fixture{t, f.dir, f.release}) })
	}
}

func TestFormatsOfThirdReleaseOpen(t *testing.T) {
	v030.onward(t, func(f fixture) {
		for _, file := range f.glob("evidence/*.evidence", 3) {
			if got := f.run(0, "tae-client", "blame", "verify", "--cluster", "evidence/cluster.yaml", file); !bytes.HasPrefix(got, []byte("node n1 ")) {
				f.Errorf("%s: %s", file, got)
			}
		}
		f.start()
		f.serve("layers3", 3)
		objects := f.glob("layers3/*", 2)
		f.decrypt(0, objects)
		f.run(0, "tae-client", "rotate", "--keyset", "layers3", "layers3")
		f.run(0, "tae-client", "rotate", "--keyset", "layers3", "--check", "layers3")
		f.decrypt(0, objects)
		f.openBucket()
	})
}

// openBucket requires that the epoch record of an archived object still counts, and that
// content and metadata open before and after another rotation.
func (f fixture) openBucket() {
	var frozen map[string]s3test.Object
	f.check(json.Unmarshal(f.read("bucket.json"), &frozen))
	server := s3test.StartFake(f)
	for key, o := range frozen {
		server.Set(key, o.Data, o.Header)
	}
	rotate := func(code int, flags ...string) {
		f.run(code, "tae-client", append([]string{"rotate", "--no-acl", "--endpoint", server.Endpoint, "s3://" + s3test.Bucket}, flags...)...)
	}
	open := func() {
		rotate(0, "--check")
		for _, key := range []string{"archived", "envelope"} {
			wrapped, err := base64.StdEncoding.DecodeString(server.Objects()[key].Header.Get("X-Amz-Meta-Key"))
			f.check(errors.Join(err, os.WriteFile(f.path("default.key-default."+key), wrapped, 0o600)))
		}
		for _, key := range []string{"archived", "synced"} {
			f.check(os.WriteFile(f.path("default.short."+key), server.Objects()[key].Data, 0o600))
		}
		f.decrypt(0, f.glob("default.*", 4))
	}
	open()
	f.run(0, "tae-node", "keyset", "rotate", "default", "--dir", "cluster/n1")
	f.serve("default", 5)
	rotate(20)
	rotate(20, "--check") // for the archived object alone
	frozen["archived"].Header.Set("X-Amz-Restore", `ongoing-request="false"`)
	server.Set("archived", frozen["archived"].Data, frozen["archived"].Header)
	rotate(0)
	open()
}

func (f fixture) openVolumes() {
	f.add("volumes")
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

// openColumns queries the table staff through every index, then reindexes one column and decrypts another.
func (f fixture) openColumns(db string) {
	column := func(args string) string {
		return string(f.run(0, "tae-client", strings.Fields("column "+args+" --table staff --db "+db)...))
	}
	const want = "id,n,pay,day,seen,name\n2,-38,2.25,2024-02-29,2024-02-29T00:00:00.5Z,Zoë 2\n"
	for _, where := range []string{"n=-38", "pay=2.25", "day=2024-02-29", "seen=2024-02-29T00:00:00.5Z", "name>'Z'"} {
		if got := column("query --where " + where); got != want {
			f.Errorf("%s: got %q", where, got)
		}
	}
	column("reindex --column pay")
	if got := column("query --where pay=2.25"); got != want {
		f.Errorf("after reindex: got %q", got)
	}
	if got := column("decrypt --column n"); got != "rows decrypted: 80\n" {
		f.Error(got)
	}
}
