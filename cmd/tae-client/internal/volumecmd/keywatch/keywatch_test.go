package keywatch

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
	"github.com/tae/tae/volume"
)

// wait is that of an erasure. It spans several checks.
const wait = 3 * time.Minute

// A site is a cluster at 2 of 4 and an open volume, in simulated time.
type site struct {
	*taetest.Cluster
	t      *testing.T
	path   string
	volume *volume.Volume

	noKeyFile atomic.Bool
	hangs     atomic.Bool  // opening a client does not end
	unwraps   atomic.Int64 // requests that nodes have received

	mu       sync.Mutex
	clients  []*client.Client
	messages []string
}

func withSite(t *testing.T, f func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{Cluster: taetest.NewCluster(t, 4, 2, taetest.WithFullChecks()), t: t, path: filepath.Join(t.TempDir(), "disk.vol")}
		k := s.Client("app").Keyset("default")
		must.Succeed(t, volume.Create(t.Context(), k, s.path, volume.CreateOptions{Size: 4096, Sparse: true}))
		var err error
		s.volume, err = volume.Open(t.Context(), k, s.path, volume.Options{})
		must.Succeed(t, err)
		defer s.volume.Close()

		for i := 1; i <= 4; i++ {
			s.Network.Lie(i, func(request, response []byte) []byte {
				if protocol.RequestOp(request) == protocol.OpDecrypt {
					s.unwraps.Add(1)
				}
				return response
			})
		}
		f(s)
	})
}

// watch runs a watcher for a while. Meanwhile, no write may fail or take any time.
func (s *site) watch(d time.Duration) {
	ctx, cancel := context.WithTimeout(s.t.Context(), d)
	defer cancel()
	w := &Watcher{Volume: *inner.Of(s.volume), Keyset: "default", Open: s.open, Note: s.say, Warn: func(err error) { s.say(err.Error()) }}
	var running sync.WaitGroup
	running.Go(func() { w.Run(ctx) })

	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		began := time.Now()
		if _, err := s.volume.WriteAt([]byte("data"), 0); err != nil || time.Since(began) > 0 {
			s.t.Errorf("a write took %v, with error %v", time.Since(began), err)
		}
	}
	running.Wait()
}

func (s *site) open(context.Context) (*client.Client, error) {
	for s.hangs.Load() {
		time.Sleep(time.Second)
	}
	if s.noKeyFile.Load() {
		return nil, fs.ErrNotExist
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clients = append(s.clients, s.Client("app"))
	return s.clients[len(s.clients)-1], nil
}

func (s *site) say(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.messages = append(s.messages, text)
}

func (s *site) wantMessages(want ...string) {
	s.t.Helper()
	if len(s.messages) != len(want) {
		s.t.Fatalf("got the messages %q, want %q", s.messages, want)
	}
	for i, text := range want {
		if !strings.Contains(s.messages[i], text) {
			s.t.Errorf("got %q, want %q in it", s.messages[i], text)
		}
	}
}

func (s *site) wantNoUse() {
	s.t.Helper()
	if n := s.unwraps.Load(); n > 0 {
		s.t.Errorf("got %d requests to decrypt, want none", n)
	}
}

func (s *site) destroyOn(nodes ...int) {
	for _, i := range nodes {
		must.Succeed(s.t, node.ControlOf(s.Node(i)).Keeper.Schedule(s.t.Context(), "default", 1, admin.Erasure{After: wait}))
	}
}

func (s *site) deleteOn(keyset string, nodes ...int) {
	for _, i := range nodes {
		must.Succeed(s.t, node.ControlOf(s.Node(i)).Keeper.Delete(s.t.Context(), keyset, admin.Erasure{After: wait}))
	}
}

func (s *site) erased(keyset string) bool {
	return strings.HasPrefix(clusterstate.Of(s.Cluster).EpochState(1, keyset, 1), "destroyed")
}

func (s *site) grant(r clusterstate.Rights) {
	state := clusterstate.Of(s.Cluster)
	state.Rights["app"] = r
	for i := 1; i <= 4; i++ {
		node.ControlOf(s.Node(i)).Gate.SetRules(policy.NewRules(state.Config, state.Policy()))
	}
}

// rewrap rotates a copy and writes it back, since only Linux rotates a volume that is open.
func (s *site) rewrap(o client.RotateOptions) {
	copyFile := func(from, to string) {
		content, err := os.ReadFile(from)
		must.Succeed(s.t, err)
		must.Succeed(s.t, os.WriteFile(to, content, 0o600))
	}
	copyFile(s.path, s.path+".copy")
	must.Succeed(s.t, volume.Rewrap(s.t.Context(), s.Client("app").Keyset("default"), s.path+".copy", o).Err)
	copyFile(s.path+".copy", s.path)
}

// In the control, the watcher starts only after the wait, and finds the key erased.
func TestGameServedVolumeHoldsErasure(t *testing.T) {
	for name, test := range map[string]struct {
		order  func(*site)
		remedy string
	}{
		"epoch":  {func(s *site) { s.Rotate("default"); s.destroyOn(1, 2, 3, 4) }, "keyset close default --epoch 1 --undo"},
		"keyset": {func(s *site) { s.deleteOn("default", 1, 2, 3, 4) }, "keyset enable default"},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(s *site) {
				test.order(s)
				s.watch(wait + time.Minute)
				s.wantMessages(test.remedy)
				if s.erased("default") {
					s.t.Error("the key was erased")
				}
			})
			withSite(t, func(s *site) {
				test.order(s)
				time.Sleep(wait + time.Minute)
				if !s.erased("default") {
					s.t.Error("control: the key was not erased")
				}
				s.watch(wait)
				s.wantMessages("copy the content from its socket")
				s.wantNoUse()
			})
		})
	}
}

// The others still serve the key, so there is nothing to warn of.
func TestErasureOfOneMemberIsHeld(t *testing.T) {
	withSite(t, func(s *site) {
		s.Rotate("default")
		s.destroyOn(1)
		s.watch(wait + time.Minute)
		s.wantMessages()
		if s.erased("default") {
			s.t.Error("n1 has erased its share")
		}
	})
}

func TestRotatedVolumeHoldsNothing(t *testing.T) {
	withSite(t, func(s *site) {
		s.Rotate("default")
		s.rewrap(client.RotateOptions{})
		s.destroyOn(1, 2, 3, 4)
		s.watch(wait + time.Minute)
		s.wantMessages()
		s.wantNoUse()
		if !s.erased("default") {
			s.t.Error("the old epoch was not erased")
		}
	})
}

func TestWatcherFollowsVolumeToAnotherKeyset(t *testing.T) {
	withSite(t, func(s *site) {
		s.Create("next")
		s.rewrap(client.RotateOptions{Reencrypt: &client.Reencryption{To: s.Client("app").Keyset("next")}})
		s.deleteOn("default", 1, 2, 3, 4)
		s.deleteOn("next", 1, 2, 3, 4)
		s.watch(wait + time.Minute)
		s.wantMessages("keyset enable next")
		if !s.erased("default") || s.erased("next") {
			s.t.Errorf("erased: the old keyset %t, the new one %t; want only the old", s.erased("default"), s.erased("next"))
		}
	})
}

func TestHealthyVolumeKeepsNoClient(t *testing.T) {
	withSite(t, func(s *site) {
		s.Rotate("default") // a retired epoch is healthy too
		s.Network.Partition([]int{0}, []int{1})
		s.watch(3 * time.Minute)
		s.wantMessages()
		s.wantNoUse()
		if len(s.clients) < 3 {
			s.t.Errorf("got %d clients in 3 minutes, want one for each check", len(s.clients))
		}
		for _, cl := range s.clients {
			if _, err := cl.Status(s.t.Context()); !errors.Is(err, client.ErrClosed) {
				s.t.Errorf("the client of a past check: got %v, want ErrClosed", err)
			}
		}
	})
}

func TestFailingChecksAreReportedOnce(t *testing.T) {
	for name, test := range map[string]struct {
		fault func(*site)
		want  string
	}{
		"silent nodes":       {func(s *site) { s.Network.Partition([]int{0}, []int{1, 2, 3, 4}) }, "0 of 4 nodes respond"},
		"all rights revoked": {func(s *site) { s.grant(clusterstate.Rights{}) }, "lacks the right"},
		"decryption revoked": {func(s *site) { s.grant(clusterstate.Rights{Encrypt: true}) }, "lacks the right"},
		"key file hangs":     {func(s *site) { s.hangs.Store(true) }, "does not end"},
		"key file removed":   {func(s *site) { s.noKeyFile.Store(true) }, "does not exist"},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(s *site) {
				test.fault(s)
				time.AfterFunc(3*period, func() {
					s.Network.Heal()
					s.grant(clusterstate.Rights{Decrypt: true})
					s.noKeyFile.Store(false)
					s.hangs.Store(false)
				})
				s.watch(5 * period)
				s.wantMessages(test.want, "serve its key again")
				s.wantNoUse()
			})
		})
	}
}

func TestLostHeaderIsReportedAndStillHolds(t *testing.T) {
	zeros := func(*site) []byte { return make([]byte, volume.Overhead+4096) }
	anotherVolume := func(s *site) []byte {
		path := s.path + ".other"
		must.Succeed(s.t, volume.Create(s.t.Context(), s.Client("app").Keyset("default"), path, volume.CreateOptions{Size: 4096}))
		content, err := os.ReadFile(path)
		must.Succeed(s.t, err)
		return content
	}
	overwriteSoon := func(s *site, content []byte) {
		time.AfterFunc(time.Nanosecond, func() {
			if err := os.WriteFile(s.path, content, 0o600); err != nil {
				s.t.Error(err)
			}
		})
	}

	for _, content := range []func(*site) []byte{zeros, anotherVolume} {
		withSite(t, func(s *site) {
			replacement := content(s)
			s.deleteOn("default", 1, 2, 3, 4)
			overwriteSoon(s, replacement)
			s.watch(wait + time.Minute)
			s.wantMessages("header cannot be read", "keyset enable default")
			if s.erased("default") {
				s.t.Error("the key was erased")
			}
		})
	}
	withSite(t, func(s *site) {
		s.noKeyFile.Store(true)
		overwriteSoon(s, zeros(s))
		s.watch(wait)
		s.wantMessages("header cannot be read", "cannot check")
	})
}

type anyVolume struct{ inner.Volume }

func (anyVolume) WrappedKey() (inner.VolumeKey, error) { return inner.VolumeKey{}, nil }

// 200 servers start together. With even spreading, 64 in one second have a probability below 2^-150.
func TestChecksAreSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const servers, connectionLimit = 200, 64
		began := time.Now()
		var perSecond [3 * 60]atomic.Int64
		open := func(context.Context) (*client.Client, error) {
			perSecond[time.Since(began)/time.Second].Add(1)
			return nil, fs.ErrNotExist
		}
		for range servers {
			go (&Watcher{Volume: anyVolume{}, Open: open, Warn: func(error) {}}).Run(t.Context())
		}
		time.Sleep(2 * time.Minute)

		for second := range perSecond {
			if n := perSecond[second].Load(); n >= connectionLimit {
				t.Errorf("got %d checks in second %d, want fewer than %d", n, second, connectionLimit)
			}
		}
	})
}

func TestOncePerMessage(t *testing.T) {
	var out strings.Builder
	log := slog.New(OncePerMessage(slog.NewTextHandler(&out, nil)))
	log.Warn("first", "try", 1)
	log.With("try", 2).Warn("first")
	log.Warn("second")
	if lines := strings.Count(out.String(), "\n"); lines != 2 {
		t.Errorf("got %q, want two lines", &out)
	}
}
