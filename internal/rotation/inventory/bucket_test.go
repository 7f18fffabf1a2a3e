package inventory

import (
	"bytes"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/testing/s3test"
)

// newBucket moves the tenants' only store into a bucket. The object of each keyset has its name as the key.
func newBucket(t *testing.T, keysets int, header http.Header) (*tenants, *s3test.Fake) {
	s3test.IsolateEnvironment()
	s, fake := newTenants(t, tenantCluster(t), "tenant", keysets, keysets), s3test.StartFake(t)
	fake.SetVersioning("Enabled")
	for i, name := range s.names {
		object, err := os.ReadFile(s.path(i))
		check(t, err)
		fake.Set(name, object, header)
	}
	s.inv.Stores = []Store{{Name: "bucket", S3: "s3://" + s3test.Bucket, Endpoint: fake.Endpoint, Writers: []string{"app"}}}
	return s, fake
}

// listOf returns a store for a new header list of another.
func listOf(t *testing.T, store Store) Store {
	target, err := store.Open(t.Context(), func(error) {})
	check(t, err)
	var list bytes.Buffer
	_, err = rotation.ListHeaders(t.Context(), &list, target, rotation.Options{})
	check(t, err)
	check(t, target.Close())

	file := filepath.Join(t.TempDir(), "remote.headers")
	check(t, os.WriteFile(file, list.Bytes(), 0o600))
	return Store{Name: "remote", Headers: file, Writers: store.Writers}
}

func TestOldVersionsHoldOnlyTheirEpochs(t *testing.T) {
	s, fake := newBucket(t, 2, nil)
	app, bucket := s.Client("app"), s.inv.Stores[0]
	want := func(verdict storereport.Verdict, epochs ...uint16) {
		t.Helper()
		s.inv.Stores = []Store{bucket, listOf(t, bucket)}
		_, all := s.pass(t, app, Options{CheckOnly: true})
		for i, got := range all[0].Stores {
			if got.Verdict != verdict || !slices.Equal(got.Epochs, epochs) || got.Current+got.LeftBehind-got.Incidental != 1 {
				t.Errorf("got %+v, want %s with the epochs %v", got, verdict, epochs)
			}
			if other := all[1].Stores[i]; (other.Verdict == storereport.Clean) != (got.NotExamined == 0) {
				t.Errorf("the other keyset has %+v", other)
			}
		}
	}

	for range 2 {
		s.Rotate("tenant-0")
		s.pass(t, app, Options{})
	}
	want(storereport.LeftBehind, 1, 2)
	fake.Expire("tenant-0")
	want(storereport.LeftBehind, 2)

	// A version that cannot be examined may need any epoch.
	fake.Set("other", []byte("x"), http.Header{"X-Amz-Storage-Class": {"DEEP_ARCHIVE"}})
	fake.Set("other", []byte("text"), nil)
	s.inv.Stores = []Store{bucket}
	if _, all := s.pass(t, app, Options{}); !all[0].Stores[0].MayNeed(1) {
		t.Errorf("got %+v, which lets epoch 1 go", all[0].Stores[0])
	}

	fake.Expire("other")
	fake.Expire("tenant-0")
	want(storereport.Clean)
}

func TestAllowSkippedGivesUpOldVersions(t *testing.T) {
	s, _ := newBucket(t, 1, nil)
	s.rotate()
	s.expectPass(t, s.Client("app"), Options{}, "left_behind 1/1/1;")
	s.inv.Stores[0].AllowSkipped = true
	s.expectPass(t, s.Client("app"), Options{}, "clean 0/1/0;")
}

func TestCheckOnlyStoreIsNotRotated(t *testing.T) {
	s := newTenants(t, tenantCluster(t), "tenant", 1, 1)
	s.rotate()
	s.inv.Stores[0].CheckOnly = true
	s.expectPass(t, s.Client("app"), Options{}, "left_behind 0/0/1;")
}

func TestExpiringObjectHoldsItsEpochUntilThatIsAccepted(t *testing.T) {
	s, _ := newBucket(t, 1, http.Header{"X-Amz-Expiration": {`expiry-date="Fri, 23 Dec 2999 00:00:00 GMT", rule-id="r"`}})
	s.rotate()
	var warnings []string
	var o Options
	o.Warn = func(err error) { warnings = append(warnings, err.Error()) }
	_, all := s.pass(t, s.Client("app"), o)
	got := all[0].Stores[0]
	dates := map[uint16]int64{1: time.Date(2999, 12, 23, 0, 0, 0, 0, time.UTC).UnixMilli()}
	if got.Verdict != Expiring || got.Rotated != 0 || !got.reported().MayNeed(1) || !maps.Equal(got.Expiries, dates) {
		t.Errorf("got %+v, want an object that keeps epoch 1 until it expires", got)
	}
	if problems := all[0].Problems(); len(problems) > 0 || len(warnings) > 0 || len(all[0].Expiries()) != 1 {
		t.Errorf("got the problems %q, the warnings %q and the dates %q, want only one date", problems, warnings, all[0].Expiries())
	}
	s.expectPass(t, s.Client("app"), Options{CheckOnly: true}, "left_behind 0/0/1;")

	target, err := s.inv.Stores[0].Open(t.Context(), o.Warn)
	check(t, err)
	if r, err := rotation.Run(t.Context(), s.Client("app").Keyset("tenant-0"), target, rotation.Options{}); err != nil || r.Failed != 1 || r.Retry {
		t.Errorf("got %+v and %v, want a failure that no worker repeats", r.Tally, err)
	}
	check(t, target.Close())

	s.inv.Stores[0].RestartExpiry = true
	s.inv.Stores[0].AllowSkipped = true
	s.expectPass(t, s.Client("app"), Options{}, "clean 1/1/0;")
}

func TestOnlyARotationAbortsLeftovers(t *testing.T) {
	s, fake := newBucket(t, 1, nil)
	_, err := fake.API.NewMultipartUpload(t.Context(), s3test.Bucket, ".tae-probe-upload-0-0", minio.PutObjectOptions{})
	check(t, err)
	s.inv.Stores[0].WaitUploads = new(config.Duration)
	s.expectPass(t, s.Client("app"), Options{CheckOnly: true}, "not_examined 0/1/0;")
	s.expectPass(t, s.Client("app"), Options{}, "clean 0/1/0;")
}

func TestExpiringObjectsExcuseNoOthers(t *testing.T) {
	s, fake := newBucket(t, 1, http.Header{"X-Amz-Expiration": {`expiry-date="Fri, 23 Dec 2999 00:00:00 GMT", rule-id="r"`}})
	fake.Set("replica", fake.Objects()["tenant-0"].Data, http.Header{"X-Amz-Replication-Status": {"REPLICA"}})
	s.rotate()
	s.expectPass(t, s.Client("app"), Options{}, "left_behind 0/0/2;")
}

func TestGoneStoreIsReportedAsCleanAndEmpty(t *testing.T) {
	s := newTenants(t, tenantCluster(t), "tenant", 1, 1)
	s.rotate()
	s.inv.Stores = append(s.inv.Stores, Store{Name: "old", Gone: true, Writers: []string{"app"}})
	s.expectPass(t, s.Client("app"), Options{}, "clean 1/1/0;clean 0/0/0;")
}
