package trust

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/dprf/ristretto"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/sdk/knownkeysets"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig/bls"
)

// reshare makes the members, and no other node, show a certificate of this version.
func (s *stage) reshare(members string, threshold int, version uint32) *protocol.Certificate {
	cert := s.show("", members, threshold)
	cert.Version = version
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.certs)
	for i, id := range members {
		cert.Signatures[i] = cert.Sign(stageKey(id))
		s.certs[id] = []*protocol.Certificate{cert}
	}
	return cert
}

// use is one run of a client, in which a quorum serves it under the certificate that it accepts.
func (s *stage) use(opts ...option) (list string, err error) {
	c := s.open(opts...)
	defer s.close(c)
	cert, err := c.AskCertificate(s.t.Context(), "orders")
	if err == nil {
		c.Remember(cert)
	}
	return s.refresh(c), err
}

// Between two runs of a client, t-1 nodes offer it their own list and a keyset under the genuine
// Name and ID, while the honest nodes show nothing. The control has lost its records.
func TestGameRedirectAcrossRestarts(t *testing.T) {
	for name, game := range map[string]struct {
		listed, nodes string
		least, t      int
	}{
		"3 of 3":            {"123", "123", 2, 3},
		"4 of 5":            {"12345", "12345", 3, 4},
		"grown from 2 of 3": {"123", "12345", 2, 3},
	} {
		t.Run(name, func(t *testing.T) {
			s, liars := newStage(t, game.listed, ""), game.nodes[:game.t-1]
			s.give(game.nodes, game.nodes, game.least)
			s.reshare(game.nodes, game.t, 1)
			genuine, err := s.use()
			s.check(err)

			s.mu.Lock()
			clear(s.lists)
			s.mu.Unlock()
			s.give(liars, liars, game.t-1)
			s.reshare(liars, game.t-1, 9)
			var log bytes.Buffer
			for range 2 {
				var conflict *knownkeysets.ConflictError
				if list, err := s.use(loggingTo(&log)); list != genuine || !errors.As(err, &conflict) {
					t.Fatalf("the client went from %s to %s; keyset: %v", genuine, list, err)
				}
			}
			if !strings.Contains(log.String(), "remove the line of orders") {
				t.Errorf("log: %s", &log)
			}

			s.check(os.Remove(s.path("client.yaml.keysets")))
			if list, err := s.use(); !strings.HasPrefix(list, liars+"/") || err != nil {
				t.Errorf("control: %s, %v", list, err)
			}
		})
	}
}

// reshare3 returns a TAE3 certificate, whose t may differ from that of an earlier version.
func (s *stage) reshare3(members string, threshold int, version uint32) *protocol.Certificate {
	cert := &protocol.Certificate{Terms: s.show("", members, threshold).Terms}
	cert.Suite, cert.Version, cert.Generation, cert.Attempt = protocol.SuiteTAE3, version, version, uint16(version)
	key, err := ristretto.Suite{}.Point().Base().MarshalBinary()
	s.check(err)
	sigKey, err := bls.KeyGroup{}.Point().Base().MarshalBinary()
	s.check(err)
	for range threshold {
		cert.KeyPoly, cert.SigPoly = append(cert.KeyPoly, [dprf.ElementSize]byte(key)), append(cert.SigPoly, [bls.PublicKeySize]byte(sigKey))
	}
	for _, id := range members {
		cert.Signatures = append(cert.Signatures, cert.Sign(stageKey(id)))
	}
	return cert
}

// An idle process holds 2 of 3 while another records a reshare to 3 of 3. Two nodes then sign a
// successor of the former. In the control, nobody has recorded the reshare.
func TestGameIdleProcessKeepsTheRecord(t *testing.T) {
	for name, game := range map[string]struct {
		members           string
		recorded, follows bool
	}{"two nodes": {"12", true, false}, "control": {"12", false, true}, "all nodes": {"123", true, true}} {
		s := newStage(t, "123", "")
		idle := s.open()
		s.check(idle.Certs.follow(s.reshare3("123", 2, 1)))
		if game.recorded {
			s.open().Remember(s.reshare3("123", 3, 2))
		}
		next := s.reshare3(game.members, 2, 3)
		idle.Learn(1, &protocol.Refusal{Code: protocol.CodeGeneration, Certificate: next.Append(nil)})
		idle.Remember(idle.Certs.Known("orders"))
		recorded, _, err := s.open().records.Threshold(idle.memberKeys())
		if idle.Certs.has(next) != game.follows || (recorded == 2) != game.follows || err != nil {
			t.Errorf("%s: the record has t = %d, %v; not adopted: %v", name, recorded, err, idle.Certs.whyNotAdopted("orders"))
		}
	}
}

// recreate makes the nodes in by show a keyset with this ID. The others show what they did.
func (s *stage) recreate(id byte, by, members string, threshold int) {
	cert := s.show("", members, threshold)
	cert.Keyset = protocol.KeysetID{id}
	for i, member := range members {
		cert.Signatures[i] = cert.Sign(stageKey(member))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, node := range by {
		s.certs[node] = []*protocol.Certificate{cert}
	}
}

// A client has used keyset 1, which needs 3 of nodes 1 to 4 or of nodes 1 to 6. Others then
// offer keyset 2 under its name: one that honest members signed and deleted long ago, or their
// own. Each succeeds in the control, which has lost its records, or once the rule is met.
func TestGameRecreatedKeyset(t *testing.T) {
	testtier.Slow(t)
	for name, game := range map[string]struct {
		recorded    string // the members of keyset 1
		loyal       string // those that still serve it
		by, members string // of keyset 2
		t           int
		accepted    bool
	}{
		"created again":           {"1234", "", "1234", "1234", 3, true},
		"with a higher t":         {"1234", "", "1234", "1234", 4, true},
		"one member lags":         {"1234", "4", "123", "123456", 3, true},
		"replayed by t-1 members": {"1234", "", "12", "123456", 3, false},
		"helped by strangers":     {"1234", "", "1256", "123456", 3, false},
		"signed by t-1 members":   {"1234", "", "123456", "1256", 3, false},
		"with a lower t":          {"1234", "", "123456", "123456", 2, false},
		"the former is served":    {"123456", "456", "123", "123", 3, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t, "123456", "min_threshold: 3\nfollow: false")
			s.open().Remember(s.show(game.loyal, game.recorded, 3))
			s.recreate(2, game.by, game.members, game.t)
			var log bytes.Buffer
			accepts := func() bool {
				cert, err := s.open(loggingTo(&log)).AskCertificate(t.Context(), "orders")
				return err == nil && cert.Keyset == protocol.KeysetID{2}
			}
			for range 2 {
				if got := accepts(); got != game.accepted {
					t.Fatalf("accepted: got %v, want %v", got, game.accepted)
				}
			}
			if said := strings.Count(log.String(), "created again"); (said == 1) != game.accepted || said > 1 {
				t.Errorf("log: %s", &log)
			}
			s.check(os.Remove(s.path("client.yaml.keysets")))
			s.recreate(2, game.loyal, game.members, game.t)
			if !accepts() {
				t.Error("the control refuses keyset 2")
			}
		})
	}
}

func TestRecreatedKeysetAndRunningClients(t *testing.T) {
	s := newStage(t, "123", "")
	s.show("123", "123", 2)
	running := s.open()
	former, err := running.AskCertificate(t.Context(), "orders")
	s.check(err)
	running.Remember(former)
	s.recreate(2, "123", "123", 2)
	if _, err := running.AskCertificate(t.Context(), "orders"); !isConflict(err) {
		t.Errorf("a client that holds the former keyset: got %v, want a conflict", err)
	}

	var group sync.WaitGroup
	for _, c := range []*View{s.open(), s.open()} {
		for range 4 {
			group.Go(func() {
				if cert, err := c.Certificate(t.Context(), "orders"); err != nil || cert.Keyset == former.Keyset {
					t.Errorf("concurrent first use: %v", err)
				}
			})
		}
	}
	group.Wait()
	if !s.open().outdated(former) {
		t.Error("the records still admit the former keyset")
	}
}

// The client runs once after each change, and nobody edits its files.
func TestRecordsFollowLegitimateChanges(t *testing.T) {
	type step struct {
		nodes string
		t     int
	}
	for name, steps := range map[string][]step{
		"shrink":             {{"12345", 4}, {"1234", 3}, {"123", 2}, {"126", 2}},
		"three replacements": {{"123", 2}, {"124", 2}, {"154", 2}, {"654", 2}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t, steps[0].nodes, "")
			for i, step := range steps {
				want := s.give(step.nodes, step.nodes, 0)
				s.reshare(step.nodes, step.t, uint32(i+1))
				if _, err := s.use(); err != nil || s.open().roster.Load().list.Digest() != want.Digest() {
					t.Fatalf("%d of %s: %v", step.t, step.nodes, err)
				}
			}
		})
	}
}

func TestRecordsYieldToTheUser(t *testing.T) {
	for name, remedy := range map[string]func(*stage) []option{
		"min_threshold": func(*stage) []option { return []option{func(c *Config) { c.MinThreshold = 2 }} },
		"other nodes":   func(s *stage) []option { s.check(s.cluster("12", 0).Save(s.path("cluster.yaml"))); return nil },
	} {
		s := newStage(t, "123", "")
		s.open().Remember(s.reshare("123", 3, 1))
		s.give("12", "12", 0)
		s.reshare("12", 2, 2)
		if list, err := s.use(remedy(s)...); list != "12/2" || err != nil {
			t.Errorf("%s: %s, %v", name, list, err)
		}
	}
}

func TestDescriptionIsNotRecorded(t *testing.T) {
	s := newStage(t, "123", "")
	unsigned := s.reshare("123", 2, 1)
	unsigned.Signatures = nil
	s.open().Remember(unsigned)
	if _, err := os.Stat(s.path("client.yaml.keysets")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("recorded: %v", err)
	}
}

func TestRecordFailures(t *testing.T) {
	s := newStage(t, "123", "")
	var log bytes.Buffer
	s.check(os.Symlink("missing", s.path("client.yaml.keysets"))) // unwritable even for root
	for start := 1; start <= 2; start++ {
		c := s.open(loggingTo(&log))
		c.Remember(s.reshare("123", 2, 1))
		c.Remember(s.reshare("123", 2, 2))
		s.close(c)
		if strings.Count(log.String(), "cannot record") != start {
			t.Errorf("start %d: %s", start, &log)
		}
	}
	s.check(os.WriteFile(s.path("missing"), []byte("tae-keys"), 0o600))
	if _, err := New(s.config(), nil, nil); !errors.Is(err, config.ErrConfig) {
		t.Errorf("damaged records: %v", err)
	}
}

// A cluster shrinks from 3 of 5 to 2 of 3 while the client does not use the keyset, and then replaces n3.
// Two nodes, which may have completed an aborted reshare among themselves, must not lower the quorum.
func TestGameIdleKeysetLowersQuorum(t *testing.T) {
	var keys []ed25519.PrivateKey
	for _, id := range "12345" {
		keys = append(keys, stageKey(id))
	}
	before, after := certified3(t, keys, 1, 1, true), certified3(t, keys[:3], 1, 2, true)
	after.Version, after.Generation, after.T = 2, 2, 2
	after.KeyPoly, after.SigPoly = after.KeyPoly[:2], after.SigPoly[:2]
	for i := range after.Signatures {
		after.Signatures[i] = after.Sign(keys[i])
	}
	for holders, want := range map[string]string{"12": "123/2", "123": "126/2" /* control */} {
		for _, recorded := range []bool{false, true} {
			s := newStage(t, "12345", "")
			s.check(s.cluster("12345", 2).Save(s.path("cluster.yaml")))
			c := s.open()
			if recorded {
				c.Remember(before)
			} else {
				s.check(c.Certs.follow(before))
			}
			s.mu.Lock()
			for _, id := range holders {
				s.certs[id] = []*protocol.Certificate{after}
			}
			s.mu.Unlock()
			s.give("123", "123", 0)
			s.refresh(c)
			s.give("12", "126", 0)
			if got := s.refresh(c); got != want {
				t.Errorf("shown by %s, recorded: %v: got %s, want %s", holders, recorded, got, want)
			}
		}
	}
}
