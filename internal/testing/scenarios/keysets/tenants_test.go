//go:build system

package keysets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/creation"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/taetest"
)

// settle is longer than any pause between two exchanges or statuses of the nodes.
const settle = 11 * time.Second

var allFour = []int{1, 2, 3, 4}

// A shop is 2 of 4 with full checks and auto_accept, whose client app may create keysets under tenant-*.
type shop struct {
	*scenarios.Cluster
	t   *testing.T
	app *client.Client
}

func shopTest(t *testing.T, max int, f func(s shop), opts ...taetest.Option) {
	synctest.Test(t, func(t *testing.T) {
		opts = append(opts, taetest.WithoutKeyset(), taetest.WithFullChecks(), taetest.WithModes("sealed"), taetest.WithCreate("app", "tenant-*", max))
		c := scenarios.NewCluster(t, 4, 2, opts...)
		c.Network.SetFaults(netsim.Faults{Latency: time.Millisecond})
		f(shop{c, t, c.Client("app")})
	})
}

func (s shop) expect(name string, want error) error {
	s.t.Helper()
	_, err := s.app.CreateKeyset(s.t.Context(), name)
	if !errors.Is(err, want) {
		s.t.Errorf("%s: got %v, want %v", name, err, want)
	}
	return err
}

// step sends one round of a creation to some nodes, as a thief of the client's key can.
func (s shop) step(step creation.Step, name string, nodes ...int) (err error) {
	for _, i := range nodes {
		_, refusal := creation.ParseResponse(s.Node(i).Handle(s.t.Context(), protocol.Caller{Key: s.app.PublicKey()}, creation.Request(step, name)))
		err = errors.Join(err, refusal)
	}
	return err
}

func (s shop) wantFiles(want ...int) {
	s.t.Helper()
	var got []int
	for _, i := range allFour {
		got = append(got, node.ControlOf(s.Node(i)).Keysets.FileCount())
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("the nodes have %v files, want %v", got, want)
	}
}

func (s shop) editPolicy(edit func(*config.Policy), nodes ...int) {
	for _, i := range nodes {
		p := s.Policy()
		edit(p)
		node.ControlOf(s.Node(i)).Gate.SetRules(policy.NewRules(s.Config, p))
	}
}

func (s shop) editTerms(edit func(*config.KeysetTerms), nodes ...int) {
	s.editPolicy(func(p *config.Policy) {
		terms := p.Keysets["tenant-*"]
		edit(&terms)
		p.Keysets["tenant-*"] = terms
	}, nodes...)
}

func (s shop) delete(name string, nodes ...int) {
	for _, i := range nodes {
		if err := node.ControlOf(s.Node(i)).Keeper.Delete(s.t.Context(), name, admin.Erasure{Now: true}); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s shop) restart(nodes ...int) {
	for _, i := range nodes {
		s.Stop(i)
		s.Start(i)
	}
}

// propose has a faulty member send n2 and n3 the proposal of a new keyset. It returns how many join.
func (s shop) propose(from int, name string, change func(*protocol.Terms)) (joined int) {
	terms := &protocol.Terms{Name: name, Suite: protocol.SuiteTAE1, N: 4, T: 2, Version: 1, Epoch: 1, Attempt: 1, Members: s.Config.MemberKeys(),
		Modes: protocol.ModesOf(protocol.ModeSealed), Limits: protocol.Limits{MaxBatch: protocol.MaxBatchLimit, ObjectsLog2: protocol.ObjectsLog2}}
	copy(terms.Keyset[:], fmt.Sprint(len(s.Node(2).List()), name))
	change(terms)
	s.SendStatement(s.t, from, keygen.Propose(terms, from, s.Nodes[from].Key), 2, 3)
	for _, i := range []int{2, 3} {
		if slices.ContainsFunc(s.Node(i).List(), func(k admin.KeysetInfo) bool {
			return k.ID == terms.Keyset.String() && k.Kind != keystate.Proposed && !k.Kind.Aborted()
		}) {
			joined++
		}
	}
	return joined
}

func unchanged(*protocol.Terms) {}

func TestRacingCreationsMakeEachKeysetOnce(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		const names, replicas = 12, 3
		errs := make([]error, names*replicas)
		var group sync.WaitGroup
		for replica := range replicas {
			app := s.Client("app")
			group.Go(func() {
				for i := range names {
					k, err := app.CreateKeyset(s.t.Context(), fmt.Sprint("tenant-", i))
					if err == nil {
						_, err = k.Encrypt(s.t.Context(), nil, nil)
					}
					errs[i*replicas+replica] = err
				}
			})
		}
		group.Wait()
		for i, err := range errs {
			if beyond := i/replicas >= 10; beyond != errors.Is(err, client.ErrQuota) || !beyond && err != nil {
				s.t.Errorf("tenant-%d: %v", i/replicas, err)
			}
		}
		s.wantFiles(10, 10, 10, 10)
	}, taetest.WithManualAccept())
}

func TestFailedFirstRoundLeavesNothing(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		s.editTerms(func(terms *config.KeysetTerms) { terms.Threshold = 3 }, 3)
		s.expect("tenant-a", client.ErrDispute)
		s.editTerms(func(terms *config.KeysetTerms) { terms.Threshold = 5 }, 3)
		s.expect("tenant-a", client.ErrDenied)
		s.editPolicy(func(p *config.Policy) { p.Keysets = nil }, 3)
		s.expect("tenant-a", client.ErrDenied)
		s.editPolicy(func(p *config.Policy) { delete(p.Clients["app"], "tenant-*") }, 3)
		s.expect("tenant-a", client.ErrDenied)
		s.editPolicy(func(*config.Policy) {}, 3)
		s.Network.Lie(3, func(req, response []byte) []byte {
			if protocol.RequestOp(req) == creation.Op {
				return (&protocol.Refusal{Code: creation.CodeDeleted}).Append(nil)
			}
			return response
		})
		s.expect("tenant-a", client.ErrDispute) // one node cannot declare a name deleted
		s.Network.Lie(3, nil)
		s.Stop(3)
		if err := s.expect("tenant-a", client.ErrQuorum); !client.Retryable(err) || !strings.Contains(fmt.Sprint(err), "n3") {
			s.t.Errorf("got %v", err)
		}
		if _, err := s.app.Keyset("tenant-a").Encrypt(s.t.Context(), nil, nil); !errors.Is(err, client.ErrUnknownKeyset) {
			s.t.Errorf("an encryption: got %v", err)
		}
		time.Sleep(settle)
		s.wantFiles(0, 0, 0, 0)
		if list := s.Node(2).List(); len(list) > 0 {
			s.t.Errorf("n2 lists %v", list)
		}
		s.Start(3)
		s.expect("tenant-a", nil)
		s.Stop(1)
		s.expect("tenant-a", nil)
	})
}

func TestCreationSurvivesRestart(t *testing.T) {
	t.Parallel()
	shopTest(t, 100, func(s shop) {
		made := 0
		for _, victim := range []int{1, 3} {
			for _, after := range []time.Duration{5, 7, 9, 12, 20, 60} {
				made++
				name := fmt.Sprint("tenant-", made)
				var group sync.WaitGroup
				var first error
				group.Go(func() { _, first = s.app.CreateKeyset(s.t.Context(), name) })
				time.Sleep(after * time.Millisecond)
				s.Stop(victim)
				time.Sleep(3 * time.Second)
				s.Start(victim)
				group.Wait()
				if first != nil && !client.Retryable(first) {
					s.t.Errorf("n%d after %d ms: %v", victim, after, first)
				}
				s.expect(name, nil)
				time.Sleep(settle)
				s.wantFiles(made, made, made, made)
			}
		}
	}, taetest.WithManualAccept())
}

func TestCreatorNeedsNoOtherRight(t *testing.T) {
	t.Parallel()
	shopTest(t, 1, func(s shop) {
		s.expect("tenant-a", nil)
		object := scenarios.MustSeal(s.t, s.Client("reader").Keyset("tenant-a"))
		_, encrypting := s.app.Keyset("tenant-a").Encrypt(s.t.Context(), nil, nil)
		_, decrypting := s.app.Keyset("tenant-a").Decrypt(s.t.Context(), object, nil)
		if !errors.Is(encrypting, client.ErrDenied) || !errors.Is(decrypting, client.ErrDenied) {
			s.t.Errorf("got %v and %v", encrypting, decrypting)
		}
	}, taetest.WithClient("app", taetest.Rights{}), taetest.WithClient("reader", taetest.Rights{Encrypt: true, Decrypt: true}))
}

func TestGameOnlyOwnTerms(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		for name, change := range map[string]func(*protocol.Terms){
			"tenant-threshold": func(terms *protocol.Terms) { terms.T = 3 },
			"tenant-members":   func(terms *protocol.Terms) { terms.N, terms.Members = 3, terms.Members[:3] },
			"tenant-modes":     func(terms *protocol.Terms) { terms.Modes |= protocol.ModesOf(protocol.ModeRecrypt) },
		} {
			if err := s.step(creation.Consent, name, 2, 3); err != nil || s.propose(1, name, change) > 0 {
				s.t.Errorf("%s was joined: %v", name, err)
			}
			if err := s.step(creation.Consent, name, 2, 3); err != nil || s.propose(1, name, unchanged) != 2 {
				s.t.Errorf("control: %s was not joined with the nodes' own terms: %v", name, err)
			}
		}
	})
}

func TestSignUpOutlivesChangeOfTerms(t *testing.T) {
	t.Parallel()
	for name, restarted := range map[string][]int{"the nodes still consent": nil, "they have restarted": {2, 3, 4}} {
		t.Run(name, func(t *testing.T) {
			shopTest(t, 10, func(s shop) {
				raise := func(terms *config.KeysetTerms) { terms.Modes = []string{"sealed", "recrypt"} }
				if err := s.step(creation.Consent, "tenant-a", allFour...); err != nil {
					s.t.Fatal(err)
				}
				s.restart(restarted...)
				s.editTerms(raise, 2, 3, 4)
				if err := s.step(creation.Propose, "tenant-a", 1); err != nil {
					s.t.Fatal(err)
				}
				time.Sleep(settle)
				s.editTerms(raise, 1)

				s.expect("tenant-a", nil)
				time.Sleep(settle)
				for _, i := range allFour {
					var states []keystate.State
					for _, k := range s.Node(i).List() {
						states = append(states, k.Kind)
						if k.Kind == keystate.Active && len(k.Modes) != 2 {
							s.t.Errorf("n%d serves the modes %v of the earlier terms", i, k.Modes)
						}
					}
					if len(states) != 2 || !slices.Contains(states, keystate.Active) || !slices.Contains(states, keystate.Abandoned) {
						s.t.Errorf("n%d has %v, want one aborted attempt and one active", i, states)
					}
				}
			}, taetest.WithManualAccept())
		})
	}
}

func TestCreationFollowsAbortedAttempt(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		s.abortFirstAttempt("tenant-a")
		s.expect("tenant-a", nil)
		s.wantFiles(2, 2, 2, 2)
	})
}

// abortFirstAttempt leaves a creation that n4 has joined too late, and that all operators have aborted.
func (s shop) abortFirstAttempt(name string) {
	if err := errors.Join(s.step(creation.Consent, name, 1, 2, 3), s.step(creation.Propose, name, 1)); err != nil {
		s.t.Fatal(err)
	}
	time.Sleep(settle)
	for _, i := range allFour {
		if _, err := s.Node(i).Abort(name); err != nil {
			s.t.Fatal(err)
		}
	}
	time.Sleep(settle)
}

// keepOnlyNames gives nodes empty disks, and waits until they have taken over the deleted names.
func (s shop) keepOnlyNames(nodes ...int) {
	s.Config.SetLeastThreshold(2) // by which a node without keysets goes
	for _, i := range nodes {
		s.Stop(i)
		s.NewDisk(s.t, i, true)
		s.Start(i)
		s.followDeletions(i)
	}
	time.Sleep(settle)
}

func TestDeletedNameAnswersForItsFiles(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		s.expect("tenant-a", nil)
		s.delete("tenant-a", 1, 2, 3)
		s.keepOnlyNames(2)
		if _, err := s.Node(2).Repair("tenant-a"); !errors.Is(err, admin.ErrUnknownKeyset) {
			s.t.Errorf("a repair: got %v", err)
		}
		e, err := node.ControlOf(s.Node(1)).Backups.Exposure(s.t.Context(), "n3")
		if err != nil || len(e.Keysets) != 1 || len(e.Keysets[0].Silent) > 0 || !slices.Equal(e.Keysets[0].Holders, []string{"n4"}) {
			s.t.Errorf("the exposure is %+v, %v", e.Keysets, err)
		}
	})
}

func TestGameQuotas(t *testing.T) {
	t.Parallel()
	shopTest(t, 4, func(s shop) {
		s.Creators[0].PerDay = 3
		s.restart(allFour...)
		s.expect("tenant-deleted", nil)
		s.delete("tenant-deleted", allFour...)
		if err := errors.Join(s.step(creation.Consent, "tenant-aborted", 1), s.step(creation.Propose, "tenant-aborted", 1)); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(settle)
		for _, i := range allFour {
			if _, err := s.Node(i).Abort("tenant-aborted"); err != nil {
				s.t.Fatal(err)
			}
		}
		s.expect("tenant-a", nil)
		s.restart(allFour...)
		wait := client.RetryAfter(s.expect("tenant-b", client.ErrBusy))
		if wait < 23*time.Hour { // the simulated clock starts at midnight
			s.t.Errorf("the wait is %v", wait)
		}
		for _, i := range allFour {
			s.SetClock(i, wait+time.Second)
		}
		if err := s.step(creation.Consent, "tenant-b", allFour...); err != nil {
			s.t.Errorf("on the next day: %v", err)
		}
		s.expect("tenant-c", client.ErrBusy) // the consent may end unused
		s.wantFiles(3, 3, 3, 3)
		s.expect("tenant-b", nil)
		s.expect("tenant-c", client.ErrQuota)
		s.editTerms(func(terms *config.KeysetTerms) { terms.Max++ }, allFour...)
		s.expect("tenant-c", nil) // the control
	})
}

func TestGameUnfinishedCreationsAreBounded(t *testing.T) {
	t.Parallel()
	shopTest(t, 100, func(s shop) {
		const limit = 32
		// The control: neither finished keysets count, nor those that only some members have deleted.
		for i := range limit + 1 {
			s.expect(fmt.Sprint("tenant-done-", i), nil)
			s.delete(fmt.Sprint("tenant-done-", i), 1)
		}
		begun := 0
		for i := range limit + 8 {
			name := fmt.Sprint("tenant-", i)
			if errors.Join(s.step(creation.Consent, name, 1), s.step(creation.Propose, name, 1)) == nil {
				begun++
			}
		}
		if begun != limit {
			s.t.Errorf("the thief has begun %d keysets, want %d", begun, limit)
		}
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
		defer cancel()
		if _, err := s.app.CreateKeyset(ctx, "tenant-a"); !errors.Is(err, client.ErrBusy) || !strings.Contains(err.Error(), "unfinished") {
			s.t.Errorf("got %v", err)
		}
		s.wantFiles(2*limit+1, limit+1, limit+1, limit+1)
	})
}

// A thief with every right names a keyset in every operation. The control is a node that offers
// clients its operator's command.
func TestGameClientWithdrawsNoKeyset(t *testing.T) {
	t.Parallel()
	const addedOp = 15
	for weakened, want := range map[bool]client.KeysetState{false: client.StateActive, true: client.StateDisabled} {
		shopTest(t, 1, func(s shop) {
			const name = "tenant-a"
			s.expect(name, nil)
			id := s.CertificateAt(s.t, 1, name).Keyset
			bodies := [][]byte{[]byte(name), append([]byte{byte(len(name))}, name...), id[:], slices.Concat(id[:], []byte{0, 1})}
			for _, i := range allFour {
				handle := func(req []byte) {
					if weakened && req[1] == addedOp {
						_ = node.ControlOf(s.Node(i)).Keeper.SetDisabled(string(req[2:]), true) // fails for the other bodies
						return
					}
					s.Node(i).Handle(s.t.Context(), protocol.Caller{Key: s.app.PublicKey()}, req)
				}
				for op := range 256 {
					for _, body := range bodies {
						handle(append([]byte{1, byte(op)}, body...))
					}
				}
			}
			time.Sleep(settle)
			if state, _ := s.app.Keyset(name).State(s.t.Context()); state != want {
				s.t.Errorf("weakened %v: the state is %q", weakened, state)
			}
		})
	}
}

// followDeletions does for a node what its process would.
func (s shop) followDeletions(i int) {
	go node.ControlOf(s.Node(i)).FollowDeletions(s.t.Context(), s.Network.Dial(netsim.Caller{Key: s.Config.Members[i-1].Key, Node: i}))
}

// Each node in turn starts without any file, as a new member does.
func TestGameDeletedNameOutlivesMembers(t *testing.T) {
	t.Parallel()
	for following, want := range map[bool]error{true: client.ErrUnknownKeyset, false: nil} {
		shopTest(t, 10, func(s shop) {
			s.expect("tenant-a", nil)
			s.delete("tenant-a", allFour...)
			for _, i := range allFour {
				s.Stop(i)
				s.NewDisk(s.t, i, true)
				s.Start(i)
				if following {
					s.followDeletions(i)
				}
				time.Sleep(settle)
			}
			s.app = s.Client("app")
			if following {
				s.restart(allFour...)
				if state, _ := s.app.Keyset("tenant-a").State(s.t.Context()); state != client.StateErased {
					s.t.Errorf("the state is %q", state)
				}
				if _, err := s.Node(1).Create(scenarios.NewKeyset("tenant-a")); !errors.Is(err, admin.ErrNameTaken) {
					s.t.Errorf("an operator's creation: got %v", err)
				}
			}
			s.expect("tenant-a", want)
		})
	}
}

func TestGameOneMemberBuriesNoName(t *testing.T) {
	t.Parallel()
	for faulty, want := range map[int]error{1: nil, 2: client.ErrDispute} {
		shopTest(t, 10, func(s shop) {
			s.expect("tenant-a", nil)
			buried := protocol.KeysetStatus{ID: protocol.KeysetID{1}, Name: "tenant-b", N: 1, T: 1, State: keystate.Deleted.String()}
			for i := 1; i <= faulty; i++ {
				s.Network.Lie(i, func(req, response []byte) []byte {
					if protocol.RequestOp(req) != protocol.OpStatus || len(req) > 2 {
						return response
					}
					return (&protocol.NodeStatus{Keysets: []protocol.KeysetStatus{buried, buried}}).Append(nil)
				})
			}
			s.followDeletions(4)
			time.Sleep(settle)
			s.expect("tenant-b", want)
		})
	}
}
