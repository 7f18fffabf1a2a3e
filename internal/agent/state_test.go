package agent

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// A shop is 2 of 4 with full checks, whose client app may create keysets under tenant-*.
type shop struct {
	*taetest.Cluster
	t *testing.T
}

func newShop(t *testing.T, max int) shop {
	return shop{taetest.NewCluster(t, 4, 2, taetest.WithoutKeyset(), taetest.WithFullChecks(), taetest.WithModes("sealed"), taetest.WithCreate("app", "tenant-*", max)), t}
}

func (s shop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s shop) editPolicy(edit func(*config.Policy), nodes ...int) {
	for _, i := range nodes {
		gate, p := node.ControlOf(s.Node(i)).Gate, clusterstate.Of(s.Cluster).Policy()
		edit(p)
		gate.SetRules(policy.NewRules(gate.Rules().Cluster, p))
	}
}

// act has the operator of a node do something to a keyset.
func (s shop) act(i int, verb rune, keyset string) {
	keeper := node.ControlOf(s.Node(i)).Keeper
	if verb == 'r' || verb == 'B' {
		s.editPolicy(func(p *config.Policy) { p.Clients["app"][keyset] = config.PolicyRights{} }, i)
	}
	switch verb {
	case 'd':
		s.must(keeper.SetDisabled(keyset, true))
	case 'X', 'B':
		s.must(keeper.Delete(s.t.Context(), keyset, admin.Erasure{Now: true}))
	}
}

func (s shop) everywhere(verb rune, keyset string) {
	for i := 1; i <= 4; i++ {
		s.act(i, verb, keyset)
	}
	time.Sleep(10 * time.Second)
}

func (s shop) expect(a *Agent, want int, method, path, body string) map[string]any {
	s.t.Helper()
	code, response := ask(a, method, "/v1/"+path, body)
	if code != want {
		s.t.Errorf("%s %s: got %d, want %d: %v", method, path, code, want, response)
	}
	data, _ := response["data"].(map[string]any)
	return data
}

func (s shop) expectHealth(a *Agent, want int) {
	s.t.Helper()
	time.Sleep(healthAge)
	s.expect(a, want, "GET", "sys/health", "")
}

// sayState makes n4 report a state for the keyset, whatever it is asked about. With an empty one it is honest.
func (s shop) sayState(keyset protocol.KeysetStatus, state string) {
	keyset.State = state
	s.Network.Lie(4, func(req, response []byte) []byte {
		if protocol.RequestOp(req) != protocol.OpStatus || state == "" {
			return response
		}
		return (&protocol.NodeStatus{Keysets: []protocol.KeysetStatus{keyset}}).Append(nil)
	})
}

func (s shop) statusOf(name string) protocol.KeysetStatus {
	k := node.ControlOf(s.Node(1)).Keysets.Select(func(other string) bool { return other == name })[0]
	return protocol.KeysetStatus{ID: k.Keyset, Name: name, Suite: k.SuiteID, N: 4, T: 2, Epoch: 1, Attempt: 1}
}

// Each letter is what the operator of one node does: d disables, r revokes, X deletes, B revokes and
// deletes, and s stops the node. Where three nodes decide the state, n4 also tells every lie.
func TestEveryState(t *testing.T) {
	testtier.Slow(t)
	lies := []string{"", keystate.Active.String(), keystate.Disabled.String(), keystate.Destroyed.String(), keystate.AwaitCommits.String()}
	for _, c := range []struct {
		nodes         string
		state         client.KeysetState
		decrypt, read int
		lies          []string
	}{
		{"....", client.StateActive, 200, 200, lies},
		{"d...", client.StateActive, 200, 200, lies},
		{"X...", client.StateActive, 200, 200, lies},
		{"rr..", client.StateActive, 200, 200, lies[:1]},
		{"ddd.", client.StateDisabled, 403, 200, lies},
		{"ddXs", client.StateDisabled, 403, 200, lies[:1]},
		{"dddd", client.StateDisabled, 403, 200, lies[:1]},
		{"rrr.", client.StateDenied, 403, 403, lies},
		{"rdX.", client.StateDenied, 403, 403, lies[:2]},
		{"rrrr", client.StateDenied, 403, 403, lies[:1]},
		{"XX..", client.StateDeleted, 400, 404, lies},
		{"XXXs", client.StateDeleted, 400, 404, lies[:1]},
		{"XXXX", client.StateErased, 400, 404, lies[:1]},
		{"BBBB", client.StateErased, 400, 404, lies[:1]},
		{"sss.", client.StateNoQuorum, 503, 200, lies},
	} {
		t.Run(c.nodes, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t, 2)
				old := newAgent(t, s.Cluster, Config{})
				s.expect(old, 200, "POST", "transit/keys/tenant-1", "")
				s.expect(old, 200, "POST", "transit/keys/tenant-2", "")
				value := fmt.Sprintf(`{"ciphertext":%q}`, s.expect(old, 200, "POST", "transit/encrypt/tenant-1", smallItem)["ciphertext"])
				status := s.statusOf("tenant-1")
				for i, verb := range c.nodes {
					if s.act(i+1, verb, "tenant-1"); verb == 's' {
						s.Stop(i + 1)
					}
				}
				for _, lie := range c.lies {
					s.sayState(status, lie)
					time.Sleep(10 * time.Second)
					for age, a := range map[string]*Agent{"old": old, "new": newAgent(t, s.Cluster, Config{})} {
						t.Logf("the %s agent, while n4 says %q", age, lie)
						if state, err := a.client().Keyset("tenant-1").State(t.Context()); err != nil || state != c.state {
							t.Errorf("the state is %q, %v", state, err)
						}
						s.expect(a, c.decrypt, "POST", "transit/decrypt/tenant-1", value)
						if data := s.expect(a, c.read, "GET", "transit/keys/tenant-1", ""); data != nil && data["tae_state"] != string(c.state) {
							t.Errorf("tae_state is %q", data["tae_state"])
						}
						create := map[int]int{200: 200, 403: 403, 404: 400}[c.read]
						if c.nodes == "BBBB" { // without the right create
							create = 405
						}
						s.expect(a, create, "POST", "transit/keys/tenant-1", "")
						if c.decrypt != 200 {
							s.expect(a, c.decrypt, "POST", "transit/encrypt/tenant-1", smallItem)
							s.expect(a, c.decrypt, "POST", "transit/datakey/wrapped/tenant-1", "")
						}
						s.expectHealth(a, map[bool]int{true: 503, false: 200}[c.state == client.StateNoQuorum])
					}
				}
			})
		})
	}
}

func TestUnknownKeyset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 2)
		a := newAgent(t, s.Cluster, Config{})
		s.expect(a, 200, "POST", "transit/keys/tenant-1", "")
		other := s.statusOf("tenant-1")
		s.everywhere('X', "tenant-1")
		other.Name = "tenant-2" // with the ID of a keyset that is erased
		for _, lie := range []keystate.State{keystate.Active, keystate.Destroyed} {
			s.sayState(other, lie.String())
			if state, _ := a.client().Keyset("tenant-2").State(t.Context()); state != client.StateUnknown {
				t.Errorf("n4 says %q: the state is %q", lie, state)
			}
			s.expect(a, 400, "POST", "transit/encrypt/tenant-2", smallItem)
			s.expect(a, 404, "GET", "transit/keys/tenant-2", "")
		}
		s.expect(a, 200, "POST", "transit/keys/tenant-2", "") // the control: only this creates it
		s.expect(a, 200, "POST", "transit/encrypt/tenant-2", smallItem)
	})
}

// A request must reach the nodes although the agent knows that they will refuse it.
func TestGameStateStopsNoRequest(t *testing.T) {
	for path, held := range map[string]bool{"POST /v1/transit/encrypt/tenant-1": true, "GET /v1/transit/keys/tenant-1": false} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, 1)
			a := newAgent(t, s.Cluster, Config{})
			s.expect(a, 200, "POST", "transit/keys/tenant-1", "")
			for i := 1; i <= 4; i++ {
				s.must(node.ControlOf(s.Node(i)).Keeper.Delete(t.Context(), "tenant-1", admin.Erasure{After: time.Minute}))
			}
			time.Sleep(stateAge)
			if data := s.expect(a, 200, "GET", "transit/keys/tenant-1", ""); data["tae_state"] != "disabled" {
				t.Fatalf("got %v", data)
			}
			method, url, _ := strings.Cut(path, " ")
			ask(a, method, url, smallItem)
			time.Sleep(5 * time.Minute)
			if state, _ := a.client().Keyset("tenant-1").State(t.Context()); state == client.StateErased == held {
				t.Errorf("after %s, the state is %q", path, state)
			}
		})
	}
}

// An application that creates its keyset before each use may get no further than that.
func TestGameCreationHoldsDeletion(t *testing.T) {
	for name, c := range map[string]struct {
		rights     config.PolicyRights
		http, held bool
	}{
		"may encrypt":            {config.PolicyRights{Create: true, Encrypt: true}, false, true},
		"may only decrypt":       {config.PolicyRights{Decrypt: true}, false, true},
		"through the agent":      {config.PolicyRights{Create: true, Encrypt: true}, true, true},
		"control: may only make": {config.PolicyRights{Create: true}, false, false},
		"control: may rotate":    {config.PolicyRights{Create: true, Rotate: true}, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, 1)
			s.expect(newAgent(t, s.Cluster, Config{}), 200, "POST", "transit/keys/tenant-1", "")
			s.editPolicy(func(p *config.Policy) { p.Clients["app"]["tenant-*"] = c.rights }, 1, 2, 3, 4)
			for i := 1; i <= 4; i++ {
				s.must(node.ControlOf(s.Node(i)).Keeper.Delete(t.Context(), "tenant-1", admin.Erasure{After: time.Minute}))
			}
			a := newAgent(t, s.Cluster, Config{})
			if c.http {
				s.expect(a, 200, "POST", "transit/keys/tenant-1", "")
			} else if _, err := a.client().CreateKeyset(t.Context(), "tenant-1"); !errors.Is(err, client.ErrDenied) {
				t.Errorf("%s: got %v", name, err)
			}
			time.Sleep(5 * time.Minute)
			if state, _ := a.client().Keyset("tenant-1").State(t.Context()); state == client.StateErased == c.held {
				t.Errorf("%s: the state is %q", name, state)
			}
		})
	}
}

func TestMetadataFollowsEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("orders")
		old := newAgent(t, s.Cluster, Config{})
		s.Rotate("orders")
		s.Rotate("orders")
		expect := func(want string) {
			t.Helper()
			time.Sleep(10 * time.Second)
			for _, a := range []*Agent{old, newAgent(t, s.Cluster, Config{})} {
				data := s.expect(a, 200, "GET", "transit/keys/orders", "")
				if got := fmt.Sprint(slices.Sorted(maps.Keys(data["keys"].(map[string]any))), data["min_available_version"], data["min_decryption_version"]); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			}
		}
		for i := 1; i <= 3; i++ {
			expect("[1 2 3] 1 1")
			_, err := s.Node(i).CloseEpoch("orders", 1, false)
			s.must(err)
		}
		expect("[1 2 3] 1 2")
		for i := 1; i <= 3; i++ {
			_, err := s.Node(i).Destroy("orders", 1)
			s.must(err)
		}
		expect("[2 3] 2 2")
	})
}

func TestDeletedKeysetOfKeyNameIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 2)
		s.Create("before")
		s.Create("after")
		value := fmt.Sprintf(`{"ciphertext":%q}`, s.expect(newAgent(t, s.Cluster, Config{}), 200, "POST", "transit/encrypt/before", smallItem)["ciphertext"])
		a := newAgent(t, s.Cluster, Config{Keys: map[string]Key{"orders": {Keyset: "after", AlsoDecrypt: []string{"before"}}}})
		s.expect(a, 200, "POST", "transit/decrypt/orders", value)
		s.everywhere('X', "before")
		s.expect(a, 400, "POST", "transit/decrypt/orders", value)
	})
}

func TestFailedBatchAsksOnceForEachState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("before")
		s.Create("after")
		a := newAgent(t, s.Cluster, Config{Keys: map[string]Key{"orders": {Keyset: "after", AlsoDecrypt: []string{"before"}}}})
		value := fmt.Sprintf(`{"ciphertext":%q}`, s.expect(a, 200, "POST", "transit/encrypt/orders", smallItem)["ciphertext"])
		for i := 1; i <= 3; i++ {
			s.Network.Slow(i, time.Hour)
		}
		begun := time.Now() // simulated
		s.expect(a, 503, "POST", "transit/decrypt/orders", `{"batch_input":[`+strings.Repeat(value+",", 99)+value+`]}`)
		if took := time.Since(begun); took > time.Minute {
			t.Errorf("took %v", took)
		}
	})
}

func TestEpochWithoutCertificateIsNotActive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("orders")
		a := newAgent(t, s.Cluster, Config{Keysets: []string{"orders"}})
		s.expectHealth(a, 200)
		s.Rotate("orders")
		const opKeysets = 16
		for _, damaged := range []bool{true, false} {
			for i := 1; i <= 4; i++ {
				s.Network.Lie(i, func(req, response []byte) []byte {
					if damaged && protocol.RequestOp(req) == opKeysets {
						return response[:len(response)-1]
					}
					return response
				})
			}
			s.expectHealth(a, map[bool]int{true: 503, false: 200}[damaged])
		}
	})
}

func TestCreateKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 2)
		a := newAgent(t, s.Cluster, Config{Keysets: []string{"tenant-*", "orders"}})
		s.expect(a, 405, "POST", "transit/keys/orders", "")
		s.expect(newAgent(t, s.Cluster, Config{Keysets: []string{"orders"}}), 405, "POST", "transit/keys/tenant-1", "")
		for _, body := range []string{`{"exportable":true}`, `{"exportable":"true"}`, `{"allow_plaintext_backup":true}`} {
			s.expect(a, 405, "POST", "transit/keys/tenant-1", body)
		}
		s.expect(a, 400, "POST", "transit/keys/tenant-1", `{"convergent_encryption":true}`)
		s.Stop(4)
		s.expect(a, 503, "POST", "transit/keys/tenant-1", "")
		s.expect(a, 405, "POST", "transit/keys/orders", "")
		s.Start(4)
		if data := s.expect(a, 200, "PUT", "transit/keys/tenant-1", `{"type":"chacha20-poly1305","derived":true,"exportable":false}`); data["tae_state"] != "active" {
			t.Errorf("got %v", data)
		}
		s.editPolicy(func(p *config.Policy) {
			p.Keysets["tenant-*"] = config.KeysetTerms{Threshold: 2, Modes: []string{"sealed"}, Max: 2, PerDay: 1}
		}, 2)
		s.expect(a, 429, "POST", "transit/keys/tenant-2", "")
		s.editPolicy(func(*config.Policy) {}, 2)
		s.expect(a, 200, "POST", "transit/keys/tenant-2", "null")
		s.expect(a, 403, "POST", "transit/keys/tenant-3", "")
		s.everywhere('X', "tenant-1")
		s.expect(a, 400, "POST", "transit/keys/tenant-1", "")
		grant(s.Cluster, config.PolicyRights{Encrypt: true}, 1, 2, 3, 4)
		s.expect(a, 405, "POST", "transit/keys/tenant-1", "")
		s.expect(a, 200, "POST", "transit/keys/tenant-2", "")
	})
}

func TestHealthUnderNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		s.Create("orders")
		s.Create("gone")
		s.everywhere('X', "gone")
		for served, want := range map[string]int{"orders gone": 200, "tenant-* gone": 200, "gone": 503, "orders misspelt": 503} {
			t.Log(served)
			s.expectHealth(newAgent(t, s.Cluster, Config{Keysets: strings.Fields(served)}), want)
		}
	})
}

func TestHealthUnderPattern(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 3)
		s.Create("orders")
		a := newAgent(t, s.Cluster, Config{Keysets: []string{"tenant-*"}})
		s.expectHealth(a, 200)
		s.expect(a, 400, "POST", "transit/encrypt/orders", smallItem)
		onlyOrders := func(p *config.Policy) { p.Clients["app"] = map[string]config.PolicyRights{"orders": {Encrypt: true}} }
		s.editPolicy(onlyOrders, 1, 2, 3)
		s.expectHealth(a, 503)
		s.editPolicy(func(*config.Policy) {}, 1, 2, 3)
		for i, verb := range "Xrd" {
			s.expect(a, 200, "POST", fmt.Sprint("transit/keys/tenant-", i), "")
			s.expectHealth(a, 200)
			s.everywhere(verb, fmt.Sprint("tenant-", i))
			s.expectHealth(a, 200)
		}
		s.Stop(1)
		s.expectHealth(a, 200)
		s.Stop(2)
		s.Stop(3)
		s.expectHealth(a, 503)
	})
}

func TestHealthUnderPatternAsksAboutOneKeyset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 5)
		a := newAgent(t, s.Cluster, Config{Keysets: []string{"tenant-*"}})
		for i := range 5 {
			s.expect(a, 200, "POST", fmt.Sprint("transit/keys/tenant-", i), "")
		}
		s.expectHealth(a, 200)
		time.Sleep(healthAge)
		var requests, described atomic.Int64
		s.Network.Lie(1, func(req, response []byte) []byte {
			requests.Add(1)
			if protocol.RequestOp(req) == protocol.OpStatus {
				status, _ := protocol.ParseStatus(response)
				described.Add(int64(len(status.Keysets)))
			}
			return response
		})
		s.expectHealth(a, 200)
		if requests.Load() != 3 || described.Load() != 1 {
			t.Errorf("n1 got %d requests, and described %d keysets", requests.Load(), described.Load())
		}
	})
}

func TestAgentWithoutRightsIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 1)
		a := newAgent(t, s.Cluster, Config{})
		for i, want := range []int{200, 200, 503} {
			grant(s.Cluster, config.PolicyRights{}, i+1)
			s.expectHealth(a, want)
		}
	})
}
