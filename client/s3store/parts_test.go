package s3store

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/taetest"
)

// The second part of c lies beyond the range, as it may for a worker. That of b.aa has not arrived.
func TestRotateLeavesFirstPartAtTheEndOfARange(t *testing.T) {
	server, cluster := s3test.StartFake(t), taetest.NewCluster(t, 3, 2)
	k := must(cluster.Client("app").Keyset("default").WithMode("layered"))
	var object bytes.Buffer
	w := k.EncryptWriter(t.Context(), &object, nil)
	must(w.Write(make([]byte, 120_000)))
	wantError(t, w.Close(), "")
	first := object.Bytes()[:50_000]
	for key, data := range map[string][]byte{"a.1": object.Bytes(), "b": object.Bytes()[:100_000], "b.aa": object.Bytes()[:100_000],
		"c.001": first, "c.002": object.Bytes()[50_000:]} {
		server.Put(t, key, data, minio.PutObjectOptions{})
	}
	cluster.Rotate("default")
	var got []string
	warn := func(err error) { got = append(got, strings.Split(err.Error(), ";")[0]) }
	for r, err := range k.Rotate(t.Context(), open(t, server.Server, Config{Through: "c.001"}), client.RotateOptions{Warn: warn}) {
		wantError(t, err, "")
		got = append(got, r.Name+" "+string(r.State))
	}
	if want := []string{"a.1 moved", `"b" has a round length of 100000 bytes`, "b moved", "b.aa failed", "c.001 failed"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	wantData(t, server.Get(t, "c.001"), first, "")
}
