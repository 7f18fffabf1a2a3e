package cutoff_test

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/tae/tae/client/rotate"
	"github.com/tae/tae/client/s3store"
	"github.com/tae/tae/internal/testing/cutoff"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

func forwardBucket(t *testing.T, l *cutoff.Line, server *s3test.Fake) (endpoint string) {
	return "http://" + l.Forward(t, strings.TrimPrefix(server.Endpoint, "http://"))
}

// The store repeats a request whose connection is lost, so most cuts show only in its warnings.
func TestCutConnectionsToBucket(t *testing.T) {
	testtier.Slow(t)
	server := s3test.StartFake(t)
	cutoff.Sweep{}.Run(t, func(l *cutoff.Line, check func(error)) {
		ctx := t.Context()
		server.Set("a", plaintext, nil)
		s, err := s3store.New(ctx, s3store.Config{Endpoint: forwardBucket(t, l, server), Region: s3test.Region, Bucket: s3test.Bucket,
			Prefix: "a", Credentials: s3test.Credentials(), Warn: check})
		if check(err); err != nil {
			return
		}

		listed := false
		err = s.List(ctx, "", func(name string) bool { listed = listed || name == "a"; return true })
		if check(err); err == nil && !listed {
			t.Error("the listing is incomplete")
		}

		r, version, err := s.Open(ctx, "a")
		if check(err); err != nil {
			return
		}
		defer r.Close()
		got, err := io.ReadAll(r)
		if check(err); err == nil && !bytes.Equal(got, plaintext) {
			t.Errorf("the download has ended after %d of %d bytes", len(got), len(plaintext))
		}

		check(s.Replace(ctx, "a", version, func(w io.Writer) error { _, err := w.Write(plaintext); return err }))
		_, err = s.OpenUploads(ctx)
		check(err)
	})
}

func TestCutConnectionsWhileRotatingBucket(t *testing.T) {
	testtier.Slow(t)
	s3test.IsolateEnvironment()
	server, cluster := s3test.StartFake(t), taetest.NewCluster(t, 3, 2)
	k := cluster.Client("app").Keyset("default")
	object, err := upload(t.Context(), k)
	must.Succeed(t, err)
	cluster.Rotate("default")

	cutoff.Sweep{}.Run(t, func(l *cutoff.Line, check func(error)) {
		server.Set("a", object, nil)
		t.Setenv("AWS_ENDPOINT_URL", forwardBucket(t, l, server))
		_, err := rotate.Run(t.Context(), k, rotate.Bucket("s3://"+s3test.Bucket+"/a"), rotate.Options{Warn: check})
		check(err)
		if err := download(t.Context(), k, server.Objects()["a"].Data); err != nil {
			t.Errorf("the object is damaged: %v", err)
		}
	})
}

// A cutProvider fails as one does whose server has closed the connection before the body of its response.
type cutProvider struct {
	credentials.Static
	cut atomic.Bool
}

func (p *cutProvider) IsExpired() bool { return true }

func (p *cutProvider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	if p.cut.Load() {
		return credentials.Value{}, io.EOF
	}
	return p.Retrieve()
}

func TestCutCredentialsEndNoDownload(t *testing.T) {
	server, provider := s3test.StartFake(t), new(cutProvider)
	server.Set("a", plaintext, nil)
	provider.Value = credentials.Value{AccessKeyID: s3test.AccessKey, SecretAccessKey: s3test.SecretKey, SignerType: credentials.SignatureV4}
	s, err := s3store.New(t.Context(), s3store.Config{Endpoint: server.Endpoint, Region: s3test.Region, Bucket: s3test.Bucket,
		Credentials: credentials.New(provider)})
	must.Succeed(t, err)
	r, _, err := s.Open(t.Context(), "a")
	must.Succeed(t, err)
	defer r.Close()

	provider.cut.Store(true)
	if got, err := io.ReadAll(r); err == nil {
		t.Errorf("the download has ended after %d of %d bytes, without an error", len(got), len(plaintext))
	}
}
