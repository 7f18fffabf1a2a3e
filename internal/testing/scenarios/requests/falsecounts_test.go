//go:build system

package requests

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/ledger"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

const ledgerMagic = "TAED\x01"

// A countedCluster has one lattice object, and one spare after the keyset's members.
type countedCluster struct {
	*scenarios.Cluster
	t      *testing.T
	cert   *protocol.Certificate
	object []byte
	first  protocol.Identity
	share  int // of one client at one node
}

func newCountedCluster(t *testing.T, n, threshold int) *countedCluster {
	rights := taetest.Rights{Encrypt: true, Decrypt: true}
	c := &countedCluster{t: t, Cluster: scenarios.NewCluster(t, n+1, threshold, taetest.WithClient("app", rights), taetest.WithClient("other", rights),
		taetest.WithMembers(nodesBetween(1, n)...), taetest.WithMinThreshold(threshold), taetest.WithModes("sealed", "lattice"))}
	c.cert = c.CertificateAt(t, 1, "default")
	c.object = rotatetest.EncryptPipe(t, c.Client("app").Keyset("default"), "lattice", []byte("m"), nil)
	_, c.share = protocol.DecryptionLimits(n, threshold)

	// A node learns the object's first identity from a decryption.
	c.With(func() {
		_, err := rotatetest.Decrypt(t, c.Client("other").Keyset("default"), c.object, nil)
		must.Succeed(t, err)
	}, nodesBetween(1, threshold)...)
	file, err := c.Disk(1).ReadFile(scenarios.LedgerName)
	must.Succeed(t, err)
	_, c.first, _ = scenarios.SubjectOfCount(file[len(ledgerMagic):])
	return c
}

func nodesBetween(first, last int) (nodes []int) {
	for i := first; i <= last; i++ {
		nodes = append(nodes, i)
	}
	return nodes
}

func (c *countedCluster) app() protocol.ClientKey { return protocol.ClientKey(c.Config.Clients["app"]) }

// falseCounts returns, in order, the entries of the real client and of so many that do not exist.
func (c *countedCluster) falseCounts(madeUp int) []byte {
	entries := [][]byte{scenarios.FalseCount(c.cert.Keyset, c.first, c.app())}
	for i := range madeUp {
		var key protocol.ClientKey
		binary.BigEndian.PutUint32(key[:], uint32(i))
		entries = append(entries, scenarios.FalseCount(c.cert.Keyset, c.first, key))
	}
	slices.SortFunc(entries, bytes.Compare)
	return slices.Concat(entries...)
}

// report makes these nodes respond with the entries whenever they are asked for their counts.
func (c *countedCluster) report(entries []byte, liars ...int) {
	for _, liar := range liars {
		c.Network.Lie(liar, func(request, response []byte) []byte {
			if protocol.RequestOp(request) != peer.OpCounts {
				return response
			}
			return peer.OK(entries)
		})
	}
}

// read decrypts the object with these nodes, at most so often, and returns how often that succeeded.
func (c *countedCluster) read(most int, nodes ...int) (reads int) {
	c.t.Helper()
	c.With(func() {
		k := c.Client("app").Keyset("default") // a new client, which finds out first which nodes respond
		for ; reads < most; reads++ {
			_, err := rotatetest.Decrypt(c.t, k, c.object, nil)
			if errors.Is(err, client.ErrSpent) {
				return
			}
			must.Succeed(c.t, err)
		}
	}, nodes...)
	return reads
}

// left returns how many decryptions the client has at a node, by what that has stored.
func (c *countedCluster) left(node int) int {
	after, err := ledger.Open(c.Disk(node).Copy()).Spend(c.cert, c.app(), []protocol.Identity{c.first})
	must.Succeed(c.t, err)
	return after[0] + 1
}

// restartWithout removes files while a node is stopped.
func (c *countedCluster) restartWithout(node int, files ...string) {
	c.Stop(node)
	for _, file := range files {
		if err := c.Disk(node).Remove(file); !errors.Is(err, fs.ErrNotExist) {
			must.Succeed(c.t, err)
		}
	}
	c.Start(node)
}

func (c *countedCluster) repair(node int) {
	_, err := c.Node(node).Repair("default")
	must.Succeed(c.t, err)
}

// waysToTakeCounts has every way in which a node takes counts. Each returns the node that has done so.
var waysToTakeCounts = map[string]func(c *countedCluster, node int) int{
	"repair of keys": func(c *countedCluster, node int) int {
		c.Lose(c.t, node)
		c.repair(node)
		return node
	},
	"repair of the ledger": func(c *countedCluster, node int) int {
		must.Succeed(c.t, c.Disk(node).WriteFileAtomic(scenarios.LedgerName, []byte("damaged"), 0o600))
		c.restartWithout(node)
		c.repair(node)
		return node
	},
	"restore of a directory": func(c *countedCluster, node int) int {
		c.Swap(node, c.StoppedCopy(node))
		return node
	},
	"restore of a share backup": func(c *countedCluster, node int) int {
		file := c.Backup(c.t, node, true)
		c.Stop(node)
		c.NewDisk(c.t, node, false)
		_, err := c.Restore(node, file, true)
		must.Succeed(c.t, err)
		c.Start(node)
		return node
	},
	"strict start": func(c *countedCluster, node int) int {
		c.StrictStart = true
		c.restartWithout(node)
		return node
	},
	"replacement": func(c *countedCluster, node int) int {
		spare := c.cert.N + 1
		c.Stop(node)
		c.Replace(c.t, 1, node, spare, append(nodesBetween(2, node-1), spare)...)
		return spare
	},
}

// takeCounts returns once the node that takes counts serves.
func (c *countedCluster) takeCounts(way string, node int) (taker int) {
	taker = waysToTakeCounts[way](c, node)
	time.Sleep(time.Minute)
	must.Succeed(c.t, c.Await(taker, "default", time.Minute))
	return taker
}

// t-1 members report that the object's budget is exhausted. They win if a node that takes counts
// then leaves the client less than its share. Control: t members do so.
func TestGameFalseCountsTakeReads(t *testing.T) {
	const reads = 3
	for _, size := range [][2]int{{4, 2}, {3, 2}, {5, 3}} {
		n, threshold := size[0], size[1]
		for way := range waysToTakeCounts {
			for _, liars := range []int{threshold - 1, threshold} {
				t.Run(fmt.Sprintf("%d of %d/%s/%d liars", threshold, n, way, liars), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						c := newCountedCluster(t, n, threshold)
						c.read(reads, nodesBetween(n-threshold, n-1)...)
						c.report(c.falseCounts(1), nodesBetween(1, liars)...)

						want := c.share - reads // an honest member vouches for those
						if liars == threshold {
							want = 0
						}
						if got := c.left(c.takeCounts(way, n)); got != want {
							t.Errorf("the client has %d reads left, want %d", got, want)
						}
					})
				})
			}
		}
	}
}

// All honest nodes take counts in turn, again and again, and the client then reads its whole share.
func TestFalseCountsDoNotSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCountedCluster(t, 4, 2)
		c.report(c.falseCounts(1), 1)

		reads := 0
		for _, way := range []string{"repair of keys", "restore of a directory", "strict start", "strict start"} {
			for node := 2; node <= 4; node++ {
				c.takeCounts(way, node)
				reads += c.read(1, 2, 3)
			}
		}
		reads += c.read(protocol.DecryptionBudget, 2, 3)
		if reads != 83 {
			t.Errorf("got %d reads, want 83", reads)
		}
	})
}

// The price of the rule: a node gets back what fewer than t other members have counted.
func TestLostCountsComeBackUpToOneShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCountedCluster(t, 4, 2)
		c.read(2, 1, 2)
		c.read(5, 3, 4)

		c.takeCounts("repair of the ledger", 4)
		if got, want := c.left(4), c.share-2; got != want {
			t.Errorf("the client has %d reads left, want %d", got, want)
		}
	})
}

// newBlockedCluster returns a cluster whose honest nodes have stored false counts, as they did up to
// 0.15.0. Node 1 goes on reporting them. They exceed what one record can allow.
func newBlockedCluster(t *testing.T) *countedCluster {
	c := newCountedCluster(t, 4, 2)
	entries := c.falseCounts(2000)
	c.report(entries, 1)
	for node := 2; node <= 4; node++ {
		c.Stop(node)
		must.Succeed(t, c.Disk(node).WriteFileAtomic(scenarios.LedgerName, append([]byte(ledgerMagic), entries...), 0o600))
		c.Start(node)
	}
	if c.read(1, 1, 2, 3, 4) != 0 {
		t.Fatal("the false counts do not block the object")
	}
	return c
}

func TestAllowanceOvercomesFalseCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const more = 5
		c := newBlockedCluster(t)
		for _, node := range []int{2, 3} {
			_, err := c.Node(node).AllowDecryptions("default", hex.EncodeToString(c.first[:]), more)
			must.Succeed(t, err)
		}
		for node := 2; node <= 4; node++ {
			c.takeCounts("strict start", node)
		}

		if got := c.read(2*more, 2, 3); got != more {
			t.Errorf("got %d reads, want %d", got, more)
		}
	})
}

// Another keyset may take the name of an aborted one, and must then get the allowance.
func TestAbortedKeysetGetsNoAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithoutKeyset(), taetest.WithManualAccept(), taetest.WithModes("sealed", "lattice"))
		must.Succeed(t, c.Propose("default"))
		_, err := c.Node(1).Abort("default")
		must.Succeed(t, err)

		_, err = c.Node(1).AllowDecryptions("default", hex.EncodeToString(make([]byte, 32)), 1)
		if !errors.Is(err, admin.ErrUnknownKeyset) {
			t.Errorf("got %v, want %v", err, admin.ErrUnknownKeyset)
		}
	})
}

// The other remedy of docs/recovery.md, for many objects. Under strict_start, the counts come back.
func TestRemovingLedgersEndsFalseCounts(t *testing.T) {
	for _, strict := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newBlockedCluster(t)
			c.StrictStart = strict
			for node := 2; node <= 4; node++ {
				c.restartWithout(node, scenarios.LedgerName, "decryptions.mark")
				must.Succeed(t, c.Await(node, "default", time.Minute))
			}

			want := c.share
			if strict {
				want = 0
			}
			for node := 2; node <= 4; node++ {
				if got := c.left(c.takeCounts("strict start", node)); got != want {
					t.Errorf("strict_start %v: the client has %d reads left at n%d, want %d", strict, got, node, want)
				}
			}
		})
	}
}
