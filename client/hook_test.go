package client_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// A recorder keeps what a hook sees.
type recorder struct {
	mu       sync.Mutex
	calls    []client.Call
	disputes []client.Dispute
}

func (r *recorder) option() client.Option {
	return client.WithHook(client.Hook{
		OnCall:    func(_ context.Context, call client.Call) { appendLocked(&r.mu, &r.calls, call) },
		OnDispute: func(dispute client.Dispute) { appendLocked(&r.mu, &r.disputes, dispute) },
	})
}

func appendLocked[T any](mu *sync.Mutex, list *[]T, v T) {
	mu.Lock()
	defer mu.Unlock()
	*list = append(*list, v)
}

// take returns the calls since the last time.
func (r *recorder) take() []client.Call {
	r.mu.Lock()
	defer r.mu.Unlock()
	calls := r.calls
	r.calls = nil
	return calls
}

// only returns the one call since the last time.
func (r *recorder) only(t *testing.T) client.Call {
	t.Helper()
	calls := r.take()
	if len(calls) != 1 {
		t.Fatalf("got calls %+v, want one", calls)
	}
	return calls[0]
}

// sentRequests makes the nodes note the hashes that their audit logs would have.
func sentRequests(d *direct) (nodesOf func(hash string) []string) {
	var mu sync.Mutex
	nodes := map[string][]string{}
	next := d.lieOf
	d.lieOf = func(node int, req, answer []byte) []byte {
		if s, ok := protocol.Summarize(req); ok {
			hash := fmt.Sprintf("%x", s.Request[:16])
			mu.Lock()
			nodes[hash] = append(nodes[hash], fmt.Sprint("n", node))
			mu.Unlock()
		}
		if next == nil {
			return answer
		}
		return next(node, req, answer)
	}
	return func(hash string) []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(nodes[hash])
	}
}

func TestHookSeesEachCallOnce(t *testing.T) {
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		t.Run(suite.String(), func(t *testing.T) {
			d, ctx := newDirect(t, suite, 3, 2), t.Context()
			nodesOf := sentRequests(d)
			old := d.outdated()
			var r recorder
			k := d.open(r.option()).Keyset("default")
			want := func(op string, items, failed int, result string) client.Call {
				t.Helper()
				call := r.only(t)
				if call.Op != op || call.Keyset != "default" || call.Epoch != 2 || call.Items != items || call.Failed != failed || call.Result != result || call.Start.IsZero() {
					t.Errorf("got %+v, want %s of %d items, %d failed, %s", call, op, items, failed, result)
				}
				var reached []string
				for _, hash := range call.Requests {
					reached = append(reached, nodesOf(hash)...)
				}
				unreached := slices.ContainsFunc(call.Nodes, func(node string) bool { return !slices.Contains(reached, node) })
				if unreached || result == "ok" && items > 0 && len(call.Nodes) < 2 {
					t.Errorf("%s: got nodes %v, but its requests reached %v", op, call.Nodes, reached)
				}
				return call
			}

			object, _ := k.Encrypt(ctx, []byte("m"), nil)
			want("encrypt", 1, 0, "ok")
			_, _ = k.Encrypt(ctx, make([]byte, client.MaxMessage+1), nil)
			want("encrypt", 1, 1, "invalid")
			_, _ = k.Decrypt(ctx, object, nil)
			want("decrypt", 1, 0, "ok")
			_, _, _ = k.DecryptFrom(ctx, object, []byte("other"))
			want("decrypt", 1, 1, "authentication")
			_, _ = k.EncryptBatch(ctx, make([]client.Item, 3))
			want("encrypt", 3, 0, "ok")
			_, _ = k.DecryptBatch(ctx, []client.Item{{Data: object}, {Data: []byte("text")}, {Data: old}})
			want("decrypt", 3, 1, "invalid")
			key, _ := k.DataKey(ctx, 32, nil)
			want("encrypt", 1, 0, "ok")
			_, _ = k.UnwrapDataKey(ctx, key.Wrapped, nil)
			want("decrypt", 1, 0, "ok")
			_, _ = k.Rewrap(ctx, [][]byte{old, object, []byte("text")})
			if call := want("rotate", 2, 1, "invalid"); !call.Checked {
				t.Error("got an unchecked rewrap, want a checked one")
			}
			var store client.MemoryStore
			store.Put("a", old)
			store.Put("readme", []byte("text"))
			var headers bytes.Buffer
			for range client.ListHeaders(ctx, &headers, &store, client.RotateOptions{}) {
			}
			for range k.IssueTokens(ctx, io.Discard, &headers, 0, client.RotateOptions{}) {
			}
			want("rotate", 1, 0, "ok")
			_, _ = rotateAll(t, k, &store, client.RotateOptions{DryRun: true})
			want("rotate", 0, 0, "ok")
			_, _ = rotateAll(t, k, &store, client.RotateOptions{})
			want("rotate", 1, 0, "ok")
			_, _ = rotateAll(t, k, &store, client.RotateOptions{})
			want("rotate", 0, 0, "ok")

			file, err := os.Create(filepath.Join(t.TempDir(), "object"))
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			_ = k.EncryptFile(ctx, file, strings.NewReader("m"), nil)
			want("encrypt", 1, 0, "ok")
			var pipe bytes.Buffer
			w := k.EncryptWriter(ctx, &pipe, nil)
			_, _ = w.Write(make([]byte, 200_000))
			_, _ = w.Close(), w.Abort()
			want("encrypt", 1, 0, "ok")
			w = k.EncryptWriter(ctx, io.Discard, nil)
			_, _ = w.Write([]byte("m"))
			_, _ = w.Abort(), w.Close()
			if call := want("encrypt", 1, 1, "aborted"); call.Checked {
				t.Error("an aborted object is reported as checked")
			}

			read := func(object []byte, limit int64) {
				reader, err := k.DecryptReader(ctx, bytes.NewReader(object), nil)
				if err != nil {
					t.Fatal(err)
				}
				_, _ = io.CopyN(io.Discard, reader, limit)
				_ = reader.Close()
			}
			read(pipe.Bytes(), 1<<20)
			want("decrypt", 1, 0, "ok")
			read(pipe.Bytes()[:pipe.Len()-1], 1<<20)
			want("decrypt", 1, 1, "authentication")
			read(pipe.Bytes(), 1)
			want("decrypt", 1, 1, "aborted")
			read(object, 0)
			want("decrypt", 1, 0, "ok")
			_, _ = k.DecryptReaderAt(ctx, bytes.NewReader(pipe.Bytes()), int64(pipe.Len()), nil)
			want("decrypt", 1, 0, "ok")
		})
	}
}

func TestHookResults(t *testing.T) {
	withSpotStage(t, 4, 2, func(t *testing.T, s *spotStage) {
		var r recorder
		c := s.open(r.option())
		encrypt := func(ctx context.Context, keyset, want string) client.Call {
			t.Helper()
			_, _ = c.Keyset(keyset).EncryptBatch(ctx, make([]client.Item, 2))
			call := r.only(t)
			if call.Result != want || (call.Failed == 2) == (want == "ok") || call.Checked != (want == "ok") {
				t.Errorf("got %+v, want %s", call, want)
			}
			return call
		}
		if call := encrypt(t.Context(), "missing", "unknown_keyset"); call.Epoch != 0 || call.Requests != nil {
			t.Errorf("got %+v, want no epoch and no request", call)
		}
		if call := encrypt(t.Context(), "default", "ok"); call.Duration < time.Millisecond {
			t.Errorf("got a duration of %v, want a round trip or more", call.Duration)
		}
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		encrypt(canceled, "default", "canceled")
		s.set(func() {
			s.trim = func(_, _ []byte) []byte { return (&protocol.Refusal{Code: protocol.CodeDenied}).Append(nil) }
		})
		if call := encrypt(t.Context(), "default", "denied"); len(call.Requests) == 0 || len(call.Nodes) < 2 {
			t.Errorf("got %+v, want the request and the nodes that denied it", call)
		}
		s.set(func() { s.down[2], s.down[3], s.down[4] = true, true, true })
		encrypt(t.Context(), "default", "unavailable") // though n1 denies
		_ = c.Close()
		encrypt(t.Context(), "default", "closed")
	})
}

// Checked needs 2t-1 responses, whichever way a request takes.
func TestHookChecked(t *testing.T) {
	for name, test := range map[string]struct {
		n, t, down int
		level      client.Checks
		want       []bool // of the first message, the second, and a batch
	}{
		"by default":               {3, 2, 0, client.ChecksAuto, []bool{true, true, true}},
		"not if it fails":          {3, 2, 1, client.ChecksAuto, []bool{false, false, false}},
		"nor with too few members": {4, 3, 0, client.ChecksAuto, []bool{false, false, false}},
		"none":                     {3, 2, 0, client.ChecksNone, []bool{false, false, false}},
		"full":                     {4, 2, 1, client.ChecksFull, []bool{true, true, true}},
		"full, but failing":        {3, 2, 1, client.ChecksFull, []bool{false, false, false}},
	} {
		t.Run(name, func(t *testing.T) {
			withSpotStage(t, test.n, test.t, func(t *testing.T, s *spotStage) {
				s.down[test.n] = test.down > 0
				var r recorder
				k := s.open(r.option(), client.WithEncryptionChecks(test.level)).Keyset("default")
				_, _ = writeBatches(t, k, 1, 1, 600)
				var got []bool
				for _, call := range r.take() {
					got = append(got, call.Checked)
				}
				if !slices.Equal(got, test.want) {
					t.Errorf("got %v, want %v", got, test.want)
				}
			})
		})
	}
	t.Run("rotation", func(t *testing.T) {
		withSpotStage(t, 3, 2, func(t *testing.T, s *spotStage) {
			old := s.direct.outdated()
			var r recorder
			k := s.open(r.option()).Keyset("default")
			checked := func(o client.RotateOptions) bool {
				var store client.MemoryStore
				store.Put("a", old)
				_, _ = rotateAll(t, k, &store, o)
				calls := r.take()
				if last := calls[len(calls)-1]; last.Op != "rotate" || last.Result != "ok" {
					t.Errorf("got %+v, want a rotation that succeeded", last)
				}
				return calls[len(calls)-1].Checked
			}
			if !checked(client.RotateOptions{}) || checked(client.RotateOptions{NoVerify: true}) || checked(client.RotateOptions{DryRun: true}) {
				t.Error("want only the default rotation checked")
			}
			s.set(func() { s.down[3] = true })
			if checked(client.RotateOptions{MinResponses: 2}) {
				t.Error("a rotation with two nodes is reported as checked")
			}
		})
	})
}

// No object that is reported as checked is lost to a faulty node. In the control, others are.
func TestGameHookChecked(t *testing.T) {
	lost := map[bool]int{}
	made := map[bool]int{}
	for _, n := range []int{3, 4} {
		for _, level := range []client.Checks{client.ChecksAuto, client.ChecksFull, client.ChecksWarn, client.ChecksNone} {
			withSpotStage(t, n, 2, func(t *testing.T, s *spotStage) {
				withByzantineNodes(s, protocol.OpEncrypt, flipsAnywhere(1, 40))
				var r recorder
				c := s.open(silent, r.option(), client.WithEncryptionChecks(level))
				objects := map[bool][]client.Item{}
				for i := range 20 {
					written, _ := writeBatches(t, c.Keyset("default"), 1+i%2)
					checked := r.only(t).Checked
					objects[checked] = append(objects[checked], written...)
				}
				for checked, list := range objects {
					made[checked] += len(list)
					lost[checked] += s.lost(t, list)
				}
			})
		}
	}
	if lost[true] > 0 || made[true] == 0 || lost[false] == 0 {
		t.Errorf("got %v lost of %v, by Checked; want only unchecked objects lost", lost, made)
	}
}

type callerKey struct{}

func TestHookWithSharedRequests(t *testing.T) {
	withSpotStage(t, 3, 2, func(t *testing.T, s *spotStage) {
		const callers = 40
		nodesOf := sentRequests(s.direct)
		var calls [callers]client.Call
		hook := client.Hook{OnCall: func(ctx context.Context, call client.Call) { calls[ctx.Value(callerKey{}).(int)] = call }}
		k := s.open(client.WithHook(hook)).Keyset("default").CrossChecked()
		var all sync.WaitGroup
		for i := range callers {
			all.Go(func() { _, _ = k.Encrypt(context.WithValue(t.Context(), callerKey{}, i), nil, nil) })
		}
		all.Wait()
		hashes := map[string]bool{}
		for _, call := range calls {
			if call.Items != 1 || !call.Checked || len(call.Requests) != 1 || len(call.Nodes) != 3 || len(nodesOf(call.Requests[0])) != 3 {
				t.Fatalf("got %+v, want one checked item in one request to three nodes", call)
			}
			hashes[call.Requests[0]] = true
		}
		if len(hashes) > callers/2 {
			t.Errorf("got %d requests, want shared ones", len(hashes))
		}
	})
}

// A caller that gives up before its shared request ends can still follow it.
func TestHookOfAbandonedCall(t *testing.T) {
	withSpotStage(t, 3, 2, func(t *testing.T, s *spotStage) {
		var r recorder
		k := s.open(r.option()).Keyset("default")
		_, _ = writeBatches(t, k, 1)
		r.take()
		s.link = func(ctx context.Context, _ int) error { return travel(ctx, time.Hour) }
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(20*time.Second, cancel)
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() { _, _ = k.Encrypt(ctx, nil, nil) })
		}
		all.Wait()
		for _, call := range r.take() {
			if call.Result != "canceled" || len(call.Requests) == 0 || call.Nodes != nil {
				t.Errorf("got %+v, want requests without responses", call)
			}
		}
	})
}

func TestHookBoundsRequests(t *testing.T) {
	withSpotStage(t, 3, 2, func(t *testing.T, s *spotStage) {
		var r recorder
		k := s.open(r.option()).Keyset("default")
		var store client.MemoryStore
		for i := range 260 {
			object, _ := k.Encrypt(t.Context(), nil, nil)
			store.Put(fmt.Sprint(i), object)
		}
		s.next()
		_, _ = rotateAll(t, k, &store, client.RotateOptions{Reencrypt: &client.Reencryption{To: k}})
		calls := r.take()
		if call := calls[len(calls)-1]; len(call.Requests) != 256 || call.OmittedRequests == 0 || call.Items != 260 || !call.Checked {
			t.Errorf("got %d hashes, %d omitted, %d items and checked %v", len(call.Requests), call.OmittedRequests, call.Items, call.Checked)
		}
	})
}

func TestHookSeesDisputes(t *testing.T) {
	withSpotStage(t, 4, 2, func(t *testing.T, s *spotStage) {
		var r recorder
		c := s.open(silent, r.option())
		k := c.Keyset("default")
		_, _ = writeBatches(t, k, 1, 2, 3)
		s.setFaulty(spoilAll)
		_, _ = writeBatches(t, k, 6)
		_ = c.Close()
		if got, want := fmt.Sprint(r.disputes), "[{default 1 [n1]}]"; got != want {
			t.Errorf("got disputes %s, want %s", got, want)
		}
	})
}

// warnings counts the log's lines by their message.
type warnings struct {
	accusations
	counts map[string]int
}

func (w *warnings) Handle(_ context.Context, r slog.Record) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts[r.Message]++
	return nil
}

func (w *warnings) with(text string) (count int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for message, n := range w.counts {
		if strings.Contains(message, text) {
			count += n
		}
	}
	return count
}

// encryptConcurrently starts callers, and returns a function that waits for their objects.
func encryptConcurrently(ctx context.Context, t *testing.T, k *client.Keyset, callers int) (wait func() []client.Item) {
	objects := make([]client.Item, callers)
	var all sync.WaitGroup
	for i := range objects {
		all.Go(func() {
			var err error
			if objects[i].Data, err = k.Encrypt(ctx, []byte("m"), nil); err != nil {
				t.Error(err)
			}
		})
	}
	return func() []client.Item {
		all.Wait()
		return objects
	}
}

func TestHookPanics(t *testing.T) {
	withSpotStage(t, 4, 2, func(t *testing.T, s *spotStage) {
		s.setFaulty(spoilAll)
		var r recorder
		log := &warnings{counts: map[string]int{}}
		c := s.open(client.WithLogger(slog.New(log)), client.WithHook(client.Hook{
			OnCall:    func(context.Context, client.Call) { panic("call") },
			OnDispute: func(client.Dispute) { panic("dispute") },
		}), r.option())
		k := c.Keyset("default")
		objects := encryptConcurrently(t.Context(), t, k, 1)() // which exposes n1
		objects = append(objects, encryptConcurrently(t.Context(), t, k, 20)()...)
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if lost := s.lost(t, objects); lost > 0 {
			t.Errorf("got %d lost objects, want none", lost)
		}
		if len(r.calls) != 21 || len(r.disputes) != 1 || log.with("panicked") != 1 {
			t.Errorf("the next hook got %d calls and %v, and the log %v", len(r.calls), r.disputes, log.counts)
		}
	})
}

func TestHookBlocksInCall(t *testing.T) {
	withSpotStage(t, 3, 2, func(t *testing.T, s *spotStage) {
		release := make(chan struct{})
		var blocked atomic.Int64
		c := s.open(client.WithHook(client.Hook{OnCall: func(ctx context.Context, _ client.Call) {
			if ctx.Value(callerKey{}) != nil {
				blocked.Add(1)
				<-release
			}
		}}))
		ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), callerKey{}, 0), time.Second)
		defer cancel()
		held := encryptConcurrently(ctx, t, c.Keyset("default"), 20)
		objects := encryptConcurrently(t.Context(), t, c.Keyset("default"), 20)() // these share their requests
		time.Sleep(time.Hour)
		if err := c.Close(); err != nil || blocked.Load() != 20 {
			t.Errorf("got %v with %d calls blocked, want no error with 20", err, blocked.Load())
		}
		close(release)
		if lost := s.lost(t, append(objects, held()...)); lost > 0 {
			t.Errorf("got %d lost objects, want none", lost)
		}
	})
}

func TestHookBlocksInDispute(t *testing.T) {
	withSpotStage(t, 4, 2, func(t *testing.T, s *spotStage) {
		s.setFaulty(spoilAll)
		release := make(chan struct{})
		var disputes atomic.Int64
		log := &warnings{counts: map[string]int{}}
		c := s.open(client.WithLogger(slog.New(log)), client.WithEncryptionChecks(client.ChecksNone), client.WithHook(client.Hook{
			OnDispute: func(client.Dispute) {
				disputes.Add(1)
				<-release
			},
		}))
		// At this level n1 is not excluded, so each call outvotes it anew.
		k := c.Keyset("default").CrossChecked()
		objects, err := writeBatches(t, k, slices.Repeat([]int{1}, 1100)...)
		if err != nil || s.lost(t, objects) > 0 {
			t.Fatalf("got %v, want all objects", err)
		}
		begun := time.Now()
		if err := c.Close(); err != nil || time.Since(begun) != 5*time.Second {
			t.Errorf("Close: got %v after %v, want no error after 5 s", err, time.Since(begun))
		}
		close(release)
		synctest.Wait()
		if disputes.Load() != 1+1024 || log.with("too slow") != 1 || log.with("still blocks") != 1 {
			t.Errorf("got %d disputes and the log %v, want 1,025 and both warnings", disputes.Load(), log.counts)
		}
	})
}
