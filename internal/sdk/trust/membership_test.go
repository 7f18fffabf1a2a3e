package trust

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/nodelist"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/protocol"
)

// A stage has six scripted nodes on loopback, written as digits: "124" is n1, n2 and n4.
type stage struct {
	t     *testing.T
	dir   string
	hosts map[rune]*p2p.Host
	stops map[*View]func()

	hanging sync.Map // has the nodes that never respond

	mu    sync.Mutex
	lists map[rune]*nodelist.List // a node without one refuses
	certs map[rune][]*protocol.Certificate
}

func stageKey(id rune) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(id)}, 32))
}

func stagePublic(id rune) ed25519.PublicKey { return stageKey(id).Public().(ed25519.PublicKey) }

func newStage(t *testing.T, listed, settings string) *stage {
	s := &stage{t: t, dir: t.TempDir(), hosts: map[rune]*p2p.Host{}, stops: map[*View]func(){}, lists: map[rune]*nodelist.List{}, certs: map[rune][]*protocol.Certificate{}}
	for _, id := range "123456" {
		h, err := p2p.New(p2p.Config{Key: stageKey(id), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Clients: []ed25519.PublicKey{stagePublic('a')},
			Handler: func(_ context.Context, _ p2p.Caller, req []byte) []byte {
				if _, hangs := s.hanging.Load(id); hangs {
					<-t.Context().Done()
				}
				return s.answer(id, req)
			}})
		s.check(err)
		t.Cleanup(func() { h.Close() })
		s.hosts[id] = h
	}
	s.check(s.cluster(listed, 0).Save(s.path("cluster.yaml")))
	s.check(config.SaveClientKey(s.path("key"), stageKey('a')))
	s.check(os.WriteFile(s.path("client.yaml"), []byte("version: 1\ncluster: cluster.yaml\nkey_file: key\n"+settings), 0o600))
	return s
}

func (s *stage) answer(id rune, req []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch op := protocol.RequestOp(req); {
	case op == protocol.OpStatus:
		return new(protocol.NodeStatus).Append(nil)
	case op != nodelist.Op:
		return protocol.KeysetsAnswer(s.certs[id])
	case s.lists[id] != nil:
		return nodelist.Answer(s.lists[id])
	}
	return nil
}

func (s *stage) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *stage) path(name string) string { return filepath.Join(s.dir, name) }

func (s *stage) cluster(nodes string, least int) *config.Cluster {
	c := &config.Cluster{Version: 1, Name: "stage", MinThreshold: least}
	for i, id := range nodes {
		c.Members = append(c.Members, config.Member{Index: i + 1, Name: "n" + string(id), Key: config.PublicKey(stagePublic(id)), Addrs: s.hosts[id].Addrs()})
	}
	return c
}

func (s *stage) give(by, nodes string, least int) *nodelist.List {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := nodelist.FromCluster(s.cluster(nodes, least))
	for _, id := range by {
		s.lists[id] = list
	}
	return list
}

func (s *stage) show(by, members string, threshold int) *protocol.Certificate {
	s.mu.Lock()
	defer s.mu.Unlock()
	var keys []ed25519.PrivateKey
	for _, id := range members {
		keys = append(keys, stageKey(id))
	}
	cert := certified(s.t, keys, threshold, 1)
	for _, id := range by {
		s.certs[id] = []*protocol.Certificate{cert}
	}
	return cert
}

func (s *stage) refresh(c *View) string {
	c.RefreshNodes(s.t.Context(), c.roster.Load())
	return rosterText(c)
}

// rosterText returns the nodes and the minimum threshold, as in "124/2".
func rosterText(c *View) (text string) {
	r := c.roster.Load()
	for _, n := range r.list.Nodes {
		text += n.Name[1:]
	}
	return fmt.Sprintf("%s/%d", text, r.minThreshold)
}

// Two of five nodes try to send a client to n6 and to lower its threshold, while the honest
// nodes give no list. Each control lacks the one thing that stops them.
func TestGameRedirect(t *testing.T) {
	const low = "min_threshold: 2"
	for name, game := range map[string]struct {
		settings string
		defend   func(*stage, *View)
	}{
		"default minimum":    {"", nil},
		"configured minimum": {"min_threshold: 3", nil},
		"follow is off":      {low + "\nfollow: false", nil},
		"held certificate":   {low, func(s *stage, c *View) { s.check(c.Certs.follow(s.show("", "12345", 3))) }},
		"shown certificate":  {low, func(s *stage, _ *View) { s.show("5", "12345", 3) }},
		"unknown members":    {low, func(s *stage, _ *View) { s.show("5", "345xy", 3) }},
		"own list has k":     {low, func(s *stage, _ *View) { s.give("45", "12345", 0) }},
		"rival list has k":   {low, func(s *stage, _ *View) { s.give("45", "345", 0) }},
		"lists differ":       {low, func(s *stage, _ *View) { s.give("2", "126", 2) }},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t, "12345", game.settings)
			s.give("126", "126", 1) // n6 has no vote
			c := s.open()
			if game.defend != nil {
				game.defend(s, c)
			}
			if before, after := rosterText(c), s.refresh(c); after != before {
				t.Errorf("the client went from %s to %s", before, after)
			}
			if connections, _ := s.hosts['6'].Open(); connections > 0 {
				t.Error("the client dialled n6")
			}
		})
	}
	t.Run("control", func(t *testing.T) {
		s := newStage(t, "12345", low)
		s.give("126", "126", 1)
		if got := s.refresh(s.open()); got != "126/2" {
			t.Errorf("got %s, want the new nodes and the configured minimum", got)
		}
	})
}

// One node tries to block adoption by a certificate with a high threshold, signed by keys of its own.
func TestGameInflatedQuorum(t *testing.T) {
	for members, want := range map[string]string{"3xy": "124/2", "123": "123/2" /* control: genuine */} {
		s := newStage(t, "123", "")
		s.give("12", "124", 0)
		s.show("3", members, 3)
		if got := s.refresh(s.open()); got != want {
			t.Errorf("certificate of %s: got %s, want %s", members, got, want)
		}
	}
}

// A learned minimum of 2 must not let two members of a 3 of 5 keyset replace it.
func TestGameLearnedMinimum(t *testing.T) {
	for settings, want := range map[string]bool{"": true, "min_threshold: 2": false /* control */} {
		s := newStage(t, "12345", settings)
		s.give("12345", "123456", 2)
		c := s.open()
		if got := s.refresh(c); got != "123456/2" || c.roster.Load().undercuts(s.show("", "12", 2), s.show("", "12345", 3)) != want {
			t.Errorf("settings %q, list %s: undercutting is not %v", settings, got, want)
		}
	}
}

// Two former nodes try to mislead a client that restarts with its original cluster file.
func TestGameFormerNodes(t *testing.T) {
	s := newStage(t, "123", "")
	c := s.open()
	s.give("12", "124", 0)
	s.refresh(c)
	s.give("14", "145", 0)
	s.refresh(c)
	s.give("23", "236", 0)
	if err := c.vet(s.show("", "23", 2)); !errors.Is(err, nodelist.ErrOutdated) {
		t.Errorf("their certificate: %v", err)
	}
	edited := s.cluster("123", 0)
	edited.Clients = map[string]config.PublicKey{"app": config.PublicKey(stagePublic('a'))}
	s.check(edited.Save(s.path("cluster.yaml")))
	err := s.reload(c)
	if running, restarted := s.refresh(c), s.refresh(s.open()); err != nil || c.ClientName([32]byte(stagePublic('a'))) != "app" || running != "145/2" || restarted != running {
		t.Errorf("running: %s, restarted: %s, %v", running, restarted, err)
	}
	s.check(os.Remove(s.path("client.yaml.nodes")))
	if got := s.refresh(s.open()); got != "236/2" {
		t.Errorf("control without the stored list: %s", got)
	}
}

func TestUnknownMemberIsLearned(t *testing.T) {
	s := newStage(t, "123", "")
	var log bytes.Buffer
	c := s.open(loggingTo(&log))
	s.check(os.Mkdir(s.path("client.yaml.nodes"), 0o700))
	s.give("12", "124", 0)
	s.show("124", "124", 2)
	_, err := c.Certificate(t.Context(), "orders")
	s.check(err)
	s.close(c)
	if !strings.Contains(log.String(), "adopted") || !strings.Contains(log.String(), "cannot store") {
		t.Errorf("log: %s", &log)
	}
}

func TestListKeepsClientWorking(t *testing.T) {
	s := newStage(t, "123", "")
	c := s.open()
	s.show("123", "123", 2)
	s.give("123", "1234", 0)
	if got := s.refresh(c); got != "123/2" {
		t.Errorf("adopted %s, which rules out the keyset", got)
	}
	list := s.give("123", "1234", 2)
	s.mu.Lock()
	list.Nodes[0].Addrs = s.hosts['6'].Addrs() // as if the client reached n1 through NAT
	s.mu.Unlock()
	if got := s.refresh(c); got != "1234/2" || rosterText(s.open()) != got {
		t.Errorf("got %s", got)
	}
}

// Nothing fails, so only the routine request can show that a node has moved.
func TestRoutineRequestLearnsAddresses(t *testing.T) {
	s := newStage(t, "123", "")
	c := s.open()
	moved := s.give("123", "123", 0)
	s.mu.Lock()
	moved.Nodes[0].Addrs = s.hosts['6'].Addrs()
	s.mu.Unlock()
	c.membership.poll(true)
	if s.open().roster.Load().list.Digest() != moved.Digest() {
		t.Error("a restart loses the new address")
	}
}

func TestClusterFileSupersedesList(t *testing.T) {
	t.Parallel()
	s := newStage(t, "123", "")
	c := s.open()
	s.give("12", "124", 0)
	s.refresh(c)
	s.check(s.cluster("456", 0).Save(s.path("cluster.yaml")))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for rosterText(c) != "456/2" && ctxio.Sleep(ctx, 10*time.Millisecond) {
	}
	if running, restarted := rosterText(c), rosterText(s.open()); running != "456/2" || restarted != running {
		t.Errorf("running: %s, restarted: %s", running, restarted)
	}
	s.check(os.WriteFile(s.path("cluster.yaml"), []byte("members: ["), 0o600))
	if err := s.reload(c); !errors.Is(err, config.ErrConfig) || rosterText(c) != "456/2" {
		t.Errorf("invalid file: %s, %v", rosterText(c), err)
	}
}

func TestStatusesPromptVote(t *testing.T) {
	s := newStage(t, "123", "")
	c := s.open()
	for _, step := range []struct {
		name, given string
		hashes      [][32]byte
		want        string
	}{
		{"the first round", "1234", [][32]byte{{1}, {1}, {1}}, "1234/2"},
		{"the first with that list", "1234", [][32]byte{{1}, {1}, {1}, {1}}, "1234/2"},
		{"the same hashes", "124", [][32]byte{{1}, {1}, {1}, {1}}, "1234/2"},
		{"other hashes", "124", [][32]byte{{2}, {2}, {}, {2}}, "124/2"},
	} {
		s.give("1234", step.given, 2)
		before := rosterText(c)
		changed := c.FollowStatuses(t.Context(), c.Roster(), step.hashes)
		if got := rosterText(c); got != step.want || changed != (got != before) {
			t.Errorf("%s: got %s and %v, want %s", step.name, got, changed, step.want)
		}
	}
}

// The machines of the nodes that have left are switched off, so that nothing refuses a connection.
func TestShrunkKeysetDoesNotAwaitLeavers(t *testing.T) {
	s := newStage(t, "12345", "")
	c := s.open()
	s.hanging.Store('4', true)
	s.hanging.Store('5', true)
	s.give("123", "123", 0)
	s.show("123", "123", 2)
	ctx, cancel := context.WithTimeout(t.Context(), listInterval)
	defer cancel()
	_, err := c.Certificate(ctx, "orders")
	s.check(err)
}
