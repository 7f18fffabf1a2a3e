package agent

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/taetest"
)

// grant replaces the rights of the client app under every keyset, at the given nodes.
func grant(c *taetest.Cluster, r config.PolicyRights, nodes ...int) {
	for _, i := range nodes {
		gate := node.ControlOf(c.Node(i)).Gate
		gate.SetRules(policy.NewRules(gate.Rules().Cluster, &config.Policy{Clients: map[string]map[string]config.PolicyRights{"app": {"*": r}}}))
	}
}

// roundTrips returns how many round trips to the nodes f takes. It needs the fake time of synctest.
func roundTrips(c *taetest.Cluster, f func()) float64 {
	const rtt = 40 * time.Millisecond
	c.Network.SetFaults(netsim.Faults{Latency: rtt / 2})
	begun := time.Now()
	f()
	return float64(time.Since(begun)) / float64(rtt)
}

func TestListRoundTrips(t *testing.T) {
	testtier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2, taetest.WithoutKeyset(), taetest.WithManualAccept(), taetest.WithMembers(1, 2, 3), taetest.WithModes("sealed"))
		grant(c, config.PolicyRights{Encrypt: true}, 1, 2, 3)
		var want []any
		for i := range 100 {
			name := fmt.Sprintf("k%04d", i)
			c.Create(name)
			want = append(want, name)
		}
		a := newAgent(t, c, Config{})
		trips := roundTrips(c, func() {
			code, v := ask(a, methodList, "/v1/transit/keys", "")
			if code != 200 || !slices.Equal(v["data"].(map[string]any)["keys"].([]any), want) {
				t.Errorf("%d %v", code, v)
			}
		})
		if t.Logf("%v round trips", trips); trips > 5 {
			t.Error("want at most 5")
		}
	})
}

// The agent leaves it to the SDK to group a batch by key version, and so adds no round trip.
func TestManyVersionsInOneBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2)
		a := newAgent(t, c, Config{})
		k := a.client().Keyset("default")
		var texts []string
		var items []client.Item
		var objects [][]byte
		for range 6 {
			text := outcomes(t, a, encrypting, 200, "ciphertext", smallItem)[0]
			object, err := transit.ParseCiphertext(nil, []byte(text))
			if err != nil {
				t.Fatal(err)
			}
			texts, items, objects = append(texts, fmt.Sprintf(`{"ciphertext":%q}`, text)), append(items, client.Item{Data: object}), append(objects, object)
			c.Rotate("default")
		}
		for _, v := range []verb{decrypting, rewrapping} {
			serve := func() { outcomes(t, a, v, 200, "plaintext", texts...) }
			roundTrips(c, serve) // the client learns the epochs and the distance
			direct := roundTrips(c, func() {
				if v == decrypting {
					_, _ = k.DecryptBatch(t.Context(), items)
				} else {
					_, _ = k.Rewrap(t.Context(), objects)
				}
			})
			if trips := roundTrips(c, serve); trips > direct {
				t.Errorf("%s: %v round trips, and the SDK takes %v", v, trips, direct)
			}
		}
	})
}
