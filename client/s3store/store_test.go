package s3store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/storetest"
	"github.com/tae/tae/taetest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func open(t *testing.T, server s3test.Server, c Config) *Store {
	c.Endpoint, c.Region, c.Bucket, c.Credentials = server.Endpoint, s3test.Region, s3test.Bucket, s3test.Credentials()
	return must(New(t.Context(), c))
}

func randomBytes(size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func names(t *testing.T, s client.Store) (all []string) {
	t.Helper()
	wantError(t, s.List(t.Context(), "", func(name string) bool { all = append(all, name); return true }), "")
	return all
}

// appendMark rewrites an object with "!" at its end. It calls meanwhile before the commit.
func appendMark(ctx context.Context, s *Store, key string, meanwhile ...func()) error {
	src, version, err := s.Open(ctx, key)
	if err != nil {
		return err
	}
	defer src.Close()
	return s.Replace(ctx, key, version, func(w io.Writer) error {
		_, err := io.Copy(w, io.MultiReader(src, strings.NewReader("!")))
		for _, do := range meanwhile {
			do()
		}
		return err
	})
}

// wantError expects no error if text is empty.
func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("got error %v, want %q", err, text)
	}
}

func wantData(t *testing.T, got, data []byte, suffix string) {
	t.Helper()
	if string(got) != string(data)+suffix {
		t.Errorf("got %d bytes %.20q, want %d bytes %.20q and %q", len(got), got, len(data), data, suffix)
	}
}

var oddKeys = []string{"a b+c", "a%2Fb", "a&b=<c>", "a-b/c", "a.txt", "a/b", "a/c.x", "a/c/d", "a0", "q?versionId=1#x", "é/日本"}

func testRotate(t *testing.T, server s3test.Server, keys []string) {
	cluster := taetest.NewCluster(t, 3, 2)
	k := cluster.Client("app").Keyset("default")
	for _, key := range keys {
		server.Put(t, "odd/"+key, must(k.Encrypt(t.Context(), []byte(key), nil)), minio.PutObjectOptions{})
	}
	server.Put(t, "odd/empty", nil, minio.PutObjectOptions{})
	server.Put(t, "outside", nil, minio.PutObjectOptions{})
	cluster.Rotate("default")
	s := open(t, server, Config{Prefix: "odd/"})
	for _, want := range []client.RotateState{client.RotateMoved, client.RotateCurrent} {
		states := map[client.RotateState]int{}
		for r, err := range k.Rotate(t.Context(), s, client.RotateOptions{}) {
			if states[r.State]++; err != nil || r.State == client.RotateFailed {
				t.Errorf("%q: %v", r.Name, errors.Join(err, r.Err))
			}
		}
		if states[want] != len(keys) || states[client.RotateNotObject] != 1 {
			t.Errorf("got %v, want %d %s", states, len(keys), want)
		}
	}
	for _, key := range keys {
		wantData(t, must(k.Decrypt(t.Context(), server.Get(t, "odd/"+key), nil)), nil, key)
	}
	all := names(t, s)
	for _, bound := range all {
		halves := append(names(t, open(t, server, Config{Prefix: "odd/", Through: bound})), names(t, open(t, server, Config{Prefix: "odd/", After: bound}))...)
		if !slices.Equal(halves, all) {
			t.Errorf("divided at %q: %q, want %q", bound, halves, all)
		}
	}
}

func TestRotateOddKeysAndRanges(t *testing.T) {
	testRotate(t, s3test.StartFake(t).Server, append([]string{"/x//y", "../up", "dir/", "line\n\x01", `back\slash`, strings.Repeat("k", 1020)}, oddKeys...))
}

func testContract(t *testing.T, server s3test.Server) {
	storetest.Run(t, func(t *testing.T, items [][]byte) client.Store {
		for i, item := range items {
			server.Put(t, fmt.Sprintf("contract/%02d", i), item, minio.PutObjectOptions{})
		}
		return open(t, server, Config{Prefix: "contract/"})
	})
}

func TestContract(t *testing.T) { testContract(t, s3test.StartFake(t).Server) }

func TestRangeEndsWithoutItsLastKey(t *testing.T) {
	fake := s3test.StartFake(t)
	fake.Set("a", []byte("x"), nil)
	fake.Set("c", []byte("x"), nil)
	s := open(t, fake.Server, Config{Through: "b"})
	if got := names(t, s); !slices.Equal(got, []string{"a"}) || s.StoreID() == open(t, fake.Server, Config{}).StoreID() {
		t.Errorf("%s lists %q", s.StoreID(), got)
	}
}

func TestSizesAtTheBoundaries(t *testing.T) {
	fake := s3test.StartFake(t)
	s := open(t, fake.Server, Config{})
	for _, size := range []int{0, headSize, headSize + 1, minPartSize - 1, minPartSize} {
		data := randomBytes(size)
		fake.Set("k", data, nil)
		wantError(t, appendMark(t.Context(), s, "k"), "")
		wantData(t, fake.Get(t, "k"), data, "!")
	}
	if len(fake.Objects()) != 1 || fake.OpenUploads() != 0 {
		t.Error("a probe or an upload was left behind")
	}
}

func TestInvalidConfig(t *testing.T) {
	fake := s3test.StartFake(t)
	for want, change := range map[string]func(*Config){
		"must be https://":         func(c *Config) { c.Endpoint = strings.TrimPrefix(c.Endpoint, "http://") },
		"not contain credentials":  func(c *Config) { c.Endpoint = strings.Replace(c.Endpoint, "//", "//u:hunter2@", 1) },
		"a path":                   func(c *Config) { c.Endpoint += "/bucket" },
		"credentials are required": func(c *Config) { c.Credentials = nil },
		"cannot be empty":          func(c *Config) { c.Bucket = "" },
		"directory buckets":        func(c *Config) { c.Bucket = "data--usw2-az1--x-s3" },
		"name of a region":         func(c *Config) { c.Region = "a/b" },
		"UTF-8":                    func(c *Config) { c.Prefix = "\xff" },
		"1 to 128":                 func(c *Config) { c.Concurrency = 129 },
	} {
		c := Config{Endpoint: fake.Endpoint, Region: s3test.Region, Bucket: s3test.Bucket, Credentials: s3test.Credentials()}
		change(&c)
		_, err := New(t.Context(), c)
		if wantError(t, err, want); !errors.Is(err, ErrConfig) || strings.Contains(err.Error(), "hunter2") {
			t.Error(err)
		}
	}
}

// A mirror may copy the temporary file of a rotation, which is a part of an object.
func TestListLeavesOutTemporaryFiles(t *testing.T) {
	fake := s3test.StartFake(t)
	for _, key := range []string{"d/.a.tae.tae-part.7.tmp", "d/.notes.2026.tmp", "d/a.tae"} {
		fake.Set(key, []byte("object"), nil)
	}
	if got, want := names(t, open(t, fake.Server, Config{})), []string{"d/.notes.2026.tmp", "d/a.tae"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
