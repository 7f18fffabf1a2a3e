package s3store

import (
	"bytes"
	"compress/gzip"
	"errors"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/storemeta"
	"github.com/tae/tae/internal/testing/s3test"
)

func restored(key string) http.Header {
	return http.Header{"X-Amz-Storage-Class": {"DEEP_ARCHIVE"}, "X-Amz-Restore": {`ongoing-request="false"`}, keyHeader: {key}}
}

func TestRotatedArchiveIsCheckedWithoutRestore(t *testing.T) {
	f := newFixture(t)
	old := f.encrypt("a")
	f.Set("binary", old, restored("none"))
	f.Set("envelope", randomBytes(minPartSize+1), restored(f.wrap("b")))
	f.Set("full", old, restored(strings.Repeat("x", maxMetadata-50)))
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	must(w.Write(randomBytes(1000)))
	wantError(t, w.Close(), "")
	f.Set("gzip", compressed.Bytes(), restored(f.wrap("c")))
	f.cluster.Rotate("default")
	f.rotate("binary: moved", "envelope: moved", "full: moved", "gzip: not an object", "gzip: moved")
	f.rotate("binary: current", "envelope: current", "full: failed: the object is archived", "gzip: failed: the object is archived")

	f.Set("full", old, f.Objects()["binary"].Header)
	f.Set("gzip", nil, nil)
	f.cluster.Rotate("default")
	f.rotate("binary: failed", "envelope: failed: the object is archived", "full: not an object: archived, with an epoch record that does not match")
}

// recordV1 is stored in buckets, and must stay readable.
const recordV1 = "v1 9e107d9d372bb6826bd81d3542a419d6-2 9000000 1800000000 ab000000000000000000000000000001:7 end"

func TestEpochRecordV1(t *testing.T) {
	want := epochRecord{"9e107d9d372bb6826bd81d3542a419d6-2", 9e6, 18e8, []storemeta.Origin{{Keyset: [16]byte{0: 0xab, 15: 1}, Epoch: 7}}}
	if got, ok := parseEpochRecord(recordV1); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, ok)
	}
	for _, edit := range [][2]string{{"v1", "v2"}, {" end", ""}, {":7", ":65543"}, {"ab0", "a0"}, {"9000000", "x"}} {
		if _, ok := parseEpochRecord(strings.Replace(recordV1, edit[0], edit[1], 1)); ok {
			t.Errorf("accepted after the edit %q", edit)
		}
	}
	for delay, valid := range map[time.Duration]bool{time.Second: true, time.Hour: false} {
		modified := time.Unix(want.time, 0).Add(delay).UTC().Format(http.TimeFormat)
		if want.describes(&head{etag: "opaque", size: want.size, header: http.Header{encryptionHeader: {"aws:kms"}, "Last-Modified": {modified}}}) != valid {
			t.Errorf("SSE-KMS, uploaded %v later: want %v", delay, valid)
		}
	}
}

func FuzzEpochRecord(f *testing.F) {
	f.Add(recordV1)
	f.Fuzz(func(t *testing.T, text string) {
		r, ok := parseEpochRecord(text)
		if !ok {
			return
		}
		if _, ok := parseEpochRecord(text[:strings.LastIndex(text, " ")]); ok || len(r.origins) != strings.Count(text, " ")-4 {
			t.Errorf("an origin of %q can be lost", text)
		}
	})
}

func TestArchivedObjectWithoutRecordIsRecognizable(t *testing.T) {
	fake := s3test.StartFake(t)
	fake.Set("none", []byte("x"), http.Header{classHeader: {"DEEP_ARCHIVE"}})
	fake.Set("copied", []byte("x"), http.Header{classHeader: {"DEEP_ARCHIVE"}, epochsHeader: {recordV1}})
	s := open(t, fake.Server, Config{})

	if _, _, err := s.Open(storemeta.WithoutOrigins(t.Context()), "none"); err != nil {
		t.Errorf("for a caller that needs no record: %v", err)
	}
	_, _, err := s.Open(t.Context(), "none")
	if !errors.Is(err, errArchived) || err.Error() != "the object is archived; restore it and run again, or keep its epoch" {
		t.Errorf("without a record: got %v, want errArchived with its remedy", err)
	}
	_, _, err = s.Open(t.Context(), "copied")
	if _, skipped := errors.AsType[*client.SkipError](err); !skipped || errors.Is(err, errArchived) {
		t.Errorf("with another object's record: got %v, want only a SkipError", err)
	}
}
