//go:build system && integration && unix

package rotation

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
)

func TestIntegrationTokensRotateBucket(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	weed := s3test.StartSeaweed(t)
	put := func(name string, object []byte) { weed.Put(t, name, object, minio.PutObjectOptions{}) }
	get := func(name string) []byte { return weed.Get(t, name) }
	throughTwoEpochs(t, []string{"--endpoint", weed.Endpoint, e2e.TestBucket}, put, get)
}

func TestIntegrationTokensRotateTable(t *testing.T) {
	t.Parallel()
	url := sqltest.StartPostgres(t).URL
	db := sqltest.Open(t, url)
	sqltest.Exec(t, db, "CREATE TABLE files (name text PRIMARY KEY, content bytea)")
	put := func(name string, object []byte) {
		sqltest.Exec(t, db, "INSERT INTO files VALUES ($1, $2)", name, object)
	}
	get := func(name string) []byte {
		return sqltest.Value[[]byte](t, db, "SELECT content FROM files WHERE name = $1", name)
	}
	throughTwoEpochs(t, []string{"--db", url}, put, get)
}

// Old versions and open uploads get no token, and fail the owner's check as they would a direct one.
func TestIntegrationHeaderListOfVersionedBucket(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	weed, p := s3test.StartSeaweed(t), newParties(t, tokenKeysets[0])
	e2e.OrFatal(t, weed.API.EnableVersioning(t.Context(), s3test.Bucket))
	for _, o := range p.objects(tokenKeysets[0], 1) {
		weed.Put(t, o.name, o.object, minio.PutObjectOptions{})
	}
	beginUpload(t, weed.Server, "unfinished")
	location := []string{"--endpoint", weed.Endpoint, "--wait-uploads=0s", e2e.TestBucket}
	e2e.NewEpoch(t, p.cluster, "nested")
	for range 2 { // the second time, the old headers are only in old versions
		p.pipeline(0, p.rotation("nested", location...)...)
	}
	verdict := func(out []byte, _ int) (summary struct {
		Verdict string
		Current int
		AtRisk  int `json:"at_risk"`
		Skipped map[string]int
	}) {
		lines := bytes.Split(bytes.TrimSpace(out), []byte("\n"))
		e2e.OrFatal(t, json.Unmarshal(lines[len(lines)-1], &summary))
		return summary
	}
	headers, _ := filter(p.storage("headers", location...), nil)
	got := verdict(filter(p.owner("nested", "rotate", "--check", "--json", "--headers", "-"), headers))
	want := verdict(filter(p.owner("nested", append([]string{"rotate", "--check", "--json"}, location...)...), nil))
	if !reflect.DeepEqual(got, want) || got.AtRisk != 3 {
		t.Errorf("got %+v, want %+v with 3 at risk", got, want)
	}
}
