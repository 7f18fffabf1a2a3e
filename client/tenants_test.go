package client_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

func TestRefusedNamesLeaveNothing(t *testing.T) {
	const names, longName = 100, 100_000
	c := newDirect(t, protocol.SuiteTAE1, 3, 2).open()
	object, err := c.Keyset("default").Encrypt(t.Context(), nil, nil)
	must.Succeed(t, err)
	heap := func() int {
		runtime.GC()
		runtime.GC() // for what a sync.Pool has kept
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}

	before := heap()
	for i := range names {
		long := fmt.Sprint("tenant-", i, strings.Repeat("x", longName))
		var callers sync.WaitGroup
		for _, name := range []string{long, long, long[:20], long[:20]} { // the short one is valid, and keeps the long one in memory
			callers.Go(func() {
				_, encrypting := c.Keyset(name).Encrypt(t.Context(), nil, nil)
				_, decrypting := c.Keyset(name).CrossChecked().Decrypt(t.Context(), object, nil)
				if encrypting == nil || decrypting == nil {
					t.Errorf("the name %.20s was accepted", name)
				}
			})
		}
		callers.Wait()
	}
	if grown := heap() - before; grown > names*longName/4 {
		t.Errorf("%d refused names have left %d bytes", names, grown)
	}
}

func TestInfoOfDeletedKeyset(t *testing.T) {
	for name, c := range map[string]struct {
		deleted, stopped []int
		hangs            int
		fails            bool
	}{
		"erased":                       {deleted: []int{1, 2, 3, 4}, fails: true},
		"deleted, and a node is down":  {deleted: []int{1, 2, 3}, stopped: []int{4}, fails: true},
		"deleted, and a node hangs":    {deleted: []int{1, 2, 3}, hangs: 4, fails: true},
		"an outage":                    {stopped: []int{1, 2, 3, 4}},
		"one node has deleted it":      {deleted: []int{1}},
		"and all others are down":      {deleted: []int{1}, stopped: []int{2, 3, 4}},
		"a quorum may still have keys": {deleted: []int{1, 2}, stopped: []int{3, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := taetest.NewCluster(t, 4, 2)
				k := cluster.Client("app").Keyset("default")
				before, err := k.Info(t.Context())
				must.Succeed(t, err)
				for _, i := range c.deleted {
					must.Succeed(t, node.ControlOf(cluster.Node(i)).Keeper.Delete(t.Context(), "default", admin.Erasure{Now: true}))
				}
				for _, i := range c.stopped {
					cluster.Stop(i)
				}
				if c.hangs > 0 {
					cluster.Network.Slow(c.hangs, time.Hour)
				}

				begun := time.Now()
				info, err := k.Info(t.Context())
				switch {
				case c.fails && (!errors.Is(err, client.ErrUnknownKeyset) || client.Retryable(err) || time.Since(begun) > 10*time.Second):
					t.Errorf("got %+v and %v after %v, want ErrUnknownKeyset soon", info, err, time.Since(begun))
				case !c.fails && (err != nil || !reflect.DeepEqual(info, before)):
					t.Errorf("got %+v and %v, want what the client knew", info, err)
				}
			})
		})
	}
}

func TestDataKeyInJSON(t *testing.T) {
	k := newDirect(t, protocol.SuiteTAE1, 3, 2).client()
	key, err := k.DataKey(t.Context(), 32, nil)
	must.Succeed(t, err)
	type manifest struct {
		ByPointer *client.DataKey
		ByValue   client.DataKey
	}

	text, err := json.Marshal(manifest{key, *key})
	must.Succeed(t, err)
	wrapped, err := json.Marshal(key.Wrapped)
	must.Succeed(t, err)
	if want := fmt.Sprintf(`{"ByPointer":{"Wrapped":%s},"ByValue":{"Wrapped":%[1]s}}`, wrapped); string(text) != want {
		t.Errorf("got %s, want the wrapped key and nothing else", text)
	}
	if showsSecret(string(text), key.ExposeKey()) {
		t.Error("the JSON shows the key")
	}

	var read manifest
	must.Succeed(t, json.Unmarshal(text, &read))
	for _, d := range []*client.DataKey{read.ByPointer, &read.ByValue} {
		if d.ExposeKey() != nil {
			t.Error("a key has appeared without the nodes")
		}
		d.Wipe()
		again, err := k.UnwrapDataKey(t.Context(), d.Wrapped, nil)
		if err != nil || !bytes.Equal(again.ExposeKey(), key.ExposeKey()) {
			t.Errorf("got another key, or the error %v", err)
		}
	}
}
