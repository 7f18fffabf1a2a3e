package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/keysettest"
	"github.com/tae/tae/taetest"
)

// threeKeysets returns a cluster, and for each of its keysets a message that holds the keyset's name.
func threeKeysets(t *testing.T) (*taetest.Cluster, map[string][]byte) {
	c := taetest.NewCluster(t, 4, 2)
	keysettest.Add(c, 4, []string{"app"}, "next", "other")
	messages := map[string][]byte{}
	for _, name := range []string{"default", "next", "other"} {
		var err error
		if messages[name], err = c.Client("app").Keyset(name).Encrypt(t.Context(), []byte(name), nil); err != nil {
			t.Fatal(err)
		}
	}
	return c, messages
}

func TestAlsoDecryptingEveryKind(t *testing.T) {
	c, messages := threeKeysets(t)
	ctx, old := t.Context(), c.Client("app").Keyset("default")
	var pipe bytes.Buffer
	w := old.EncryptWriter(ctx, &pipe, nil)
	_, writeErr := w.Write([]byte("default"))
	wrapped, err := old.WrappedDataKey(ctx, 32, nil)
	if err := errors.Join(writeErr, w.Close(), err); err != nil {
		t.Fatal(err)
	}
	cold := func() *client.Keyset { return c.Client("app").Keyset("next").AlsoDecrypting("deleted", "default") }
	for kind, object := range map[string][]byte{"message": messages["default"], "pipe": pipe.Bytes(), "file": fileObject(t, old, []byte("default"), nil)} {
		r, err := cold().DecryptReader(ctx, bytes.NewReader(object), nil)
		if err != nil {
			t.Fatal(kind, err)
		}
		at, err := cold().DecryptReaderAt(ctx, bytes.NewReader(object), int64(len(object)), nil)
		if err != nil {
			t.Fatal(kind, err)
		}
		if got, err := io.ReadAll(io.MultiReader(r, io.NewSectionReader(at, 0, at.Size()))); err != nil || string(got) != "defaultdefault" {
			t.Errorf("%s: %q, %v", kind, got, errors.Join(err, at.Close()))
		}
	}
	if _, err := cold().UnwrapDataKey(ctx, wrapped, nil); err != nil {
		t.Error(err)
	}
	object, err := cold().CrossChecked().Encrypt(ctx, []byte("m"), nil)
	if err == nil {
		_, err = c.Client("app").Keyset("next").Decrypt(ctx, object, nil)
	}
	if err != nil {
		t.Error("it does not encrypt under its own keyset:", err)
	}
}

func TestAlsoDecryptingBatch(t *testing.T) {
	c, messages := threeKeysets(t)
	k := c.Client("app").Keyset("next").AlsoDecrypting("deleted", "default")
	items := []client.Item{{Data: messages["default"]}, {Data: messages["other"]}, {Data: messages["next"]}, {Data: []byte("text")},
		{Data: messages["default"], AAD: []byte("wrong")}, {Data: messages["default"]}}
	want := []client.Result{{Data: []byte("default")}, {Err: client.ErrUnknownKeyset}, {Data: []byte("next")}, {Err: client.ErrNotObject},
		{Err: client.ErrAuthentication}, {Data: []byte("default")}}
	results, err := k.DecryptBatch(t.Context(), items)
	if err != nil || len(results) != len(want) {
		t.Fatal(results, err)
	}
	for i, r := range results {
		if !bytes.Equal(r.Data, want[i].Data) || !errors.Is(r.Err, want[i].Err) {
			t.Errorf("item %d: %q, %v", i, r.Data, r.Err)
		}
	}
}

// Calls of different handles share requests, but not their lists. The control is the handle that has the list.
func TestGameListStaysWithItsHandle(t *testing.T) {
	c, messages := threeKeysets(t)
	cl := c.Client("app")
	cl.Keyset("default").AlsoDecrypting("other")
	both := cl.Keyset("next").AlsoDecrypting("other").AlsoDecrypting("default")
	var group sync.WaitGroup
	for range 32 {
		group.Go(func() {
			for _, name := range []string{"next", "default"} {
				if got, err := both.Decrypt(t.Context(), messages[name], nil); err != nil || string(got) != name {
					t.Errorf("%s: %q, %v", name, got, err)
				}
			}
			if _, err := cl.Keyset("next").Decrypt(t.Context(), messages["default"], nil); !errors.Is(err, client.ErrUnknownKeyset) {
				t.Errorf("without a list: %v", err)
			}
			if _, err := both.Decrypt(t.Context(), messages["other"], nil); !errors.Is(err, client.ErrUnknownKeyset) {
				t.Errorf("not listed: %v", err)
			}
		})
	}
	group.Wait()
}

func TestAlsoDecryptingForbiddenKeyset(t *testing.T) {
	c, messages := threeKeysets(t)
	keysettest.Grant(c, 4, []string{"app"}, "next")
	var requests atomic.Int64
	count := client.WithHook(client.Hook{OnCall: func(_ context.Context, call client.Call) { requests.Store(int64(len(call.Requests))) }})
	cost := func(also ...string) int64 {
		if _, err := c.Client("app", count).Keyset("next").AlsoDecrypting(also...).Decrypt(t.Context(), messages["next"], nil); err != nil {
			t.Fatal(err)
		}
		return requests.Load()
	}
	if with, without := cost("default", "deleted"), cost(); with != without || with == 0 {
		t.Errorf("%d requests with unused keysets, and %d without", with, without)
	}
	// The object is intact, and must not look like one of an unknown keyset.
	k := c.Client("app").Keyset("next").AlsoDecrypting("default")
	results, err := k.DecryptBatch(t.Context(), []client.Item{{Data: messages["default"]}, {Data: messages["next"]}})
	if err != nil || !errors.Is(results[0].Err, client.ErrDenied) || results[1].Err != nil {
		t.Errorf("%v, %v", results, err)
	}
}

func TestRewrapStaysInEachKeyset(t *testing.T) {
	c, messages := threeKeysets(t)
	c.Rotate("default")
	c.Rotate("default")
	c.Rotate("next")
	cl := c.Client("app")
	results, err := cl.Keyset("next").AlsoDecrypting("default").Rewrap(t.Context(), [][]byte{messages["default"], messages["next"], messages["other"]})
	if err != nil || !errors.Is(results[2].Err, client.ErrUnknownKeyset) {
		t.Fatal(results, err)
	}
	for i, name := range []string{"default", "next"} {
		plain, err := cl.Keyset(name).Decrypt(t.Context(), results[i].Data, nil)
		if err != nil || string(plain) != name {
			t.Fatalf("%s: %q, %v", name, plain, err)
		}
		if info, err := client.Inspect(bytes.NewReader(results[i].Data)); err != nil || info.Epoch != 3-i {
			t.Errorf("%s: %+v, %v", name, info, err)
		}
	}
}
