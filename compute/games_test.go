package compute

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig"
)

// A game is an attack, and the passage of the source whose replacement lets it win.
type game struct {
	name, file, rule, weakened string
	wins                       func(c *cluster, hr *Table) bool
}

const admitFile, accessFile = "../internal/compute/wire/admit.go", "../internal/compute/jobs/access.go"

var games = []game{
	{"unapproved formula", "../internal/node/policy/compute.go", "h.String() == resource", "true", func(c *cluster, hr *Table) bool {
		req := c.request(wire.OpBegin, 1, hr)
		req.Formula = []byte("leak = wage\n")
		return c.accepts("reader", req)
	}},
	{"implied right", "../internal/node/policy/compute.go", "return r.Compute", "return r.Decrypt || r.Compute", func(c *cluster, hr *Table) bool {
		begin, key := c.request(wire.OpBegin, 1, hr), c.request(wire.OpKey, 1, hr)
		return c.accepts("hr", begin) || c.accepts("reader", key) || c.accepts("app", begin) || c.accepts("app", key)
	}},
	{"revoked reader", "../internal/node/dispatch.go", "r.authorized = refusal == nil", "if r.op.Code == 8 { refusal = nil }; r.authorized = refusal == nil",
		func(c *cluster, hr *Table) bool { return c.opensAfterRevoking("reader", hr) }},
	{"revoked source", accessFile, "range f.Tables()", "range f.Tables()[:0]", func(c *cluster, hr *Table) bool { return c.opensAfterRevoking("hr", hr) }},
	{"stolen job", "../internal/compute/jobs/slot.go", "s.job.owner != client", "false", func(c *cluster, hr *Table) bool {
		return c.accepts("rival", c.load(1, hr))
	}},
	{"chosen piece", "../internal/compute/jobs/job.go", "wire.PieceHash(piece) != j.begin.Heads[at].Pieces[index]", "false", func(c *cluster, hr *Table) bool {
		put := putRequest(c.load(1, hr).Job, hr, 0)
		clear(put.Piece)
		return c.accepts("reader", put)
	}},
	{"forged table", admitFile, "case !sig.Verify", "case false && !sig.Verify", func(c *cluster, hr *Table) bool {
		return c.begins(total, hr, signed("reader", hr, func(*wire.Head) {}))
	}},
	{"omitted or repeated table", admitFile, "if !slices.Equal", "if false && !slices.Equal", func(c *cluster, hr *Table) bool {
		return c.begins(gross, hr, hr.parts[0].head, hr.parts[0].head) || c.begins(gross, hr, hr.parts[0].head) || c.begins(total, hr)
	}},
	{"other dataset", admitFile, "h.Dataset != f.Dataset.Hash", "false", func(c *cluster, hr *Table) bool {
		return c.begins(total, hr, signed("hr", hr, func(h *wire.Head) { h.Dataset[0]++ }))
	}},
	{"other batch", admitFile, "h.Scope != scope", "false", func(c *cluster, hr *Table) bool {
		return c.begins(total, hr, signed("hr", hr, func(h *wire.Head) { h.Batch = "june" }))
	}},
	{"too few rows", admitFile, "< f.Dataset.MinRows", "< 0", func(c *cluster, hr *Table) bool {
		return c.begins(total, hr, signed("hr", hr, func(h *wire.Head) { h.Rows = 1 }))
	}},
	{"other rows", admitFile, "h.RowsHash != first.RowsHash", "false", func(c *cluster, hr *Table) bool {
		return c.begins(gross, hr, signed("time", hr, func(h *wire.Head) { h.Table = 0; h.RowsHash[0]++ }), hr.parts[0].head)
	}},
	{"too many rows", admitFile, "int(h.Rows) > f.Dataset.MaxRows", "false", func(c *cluster, hr *Table) bool {
		return c.beginsPart(2, hr, 1, func(heads []*wire.Head) *wire.Head { return heads[0] })
	}},
	{"moved or foreign part", admitFile, "h.Parts[h.Position] != h.partDigest()", "false", func(c *cluster, hr *Table) bool {
		return c.beginsPart(40000, hr, 2, func(heads []*wire.Head) *wire.Head { heads[1].Position = 0; return heads[1] }) ||
			c.beginsPart(40000, hr, 2, func(heads []*wire.Head) *wire.Head { heads[1].Pieces = make([][32]byte, he.Pieces); return heads[1] })
	}},
	{"unpinned version", admitFile, "pinned &&", "false && pinned &&", func(c *cluster, hr *Table) bool {
		f := must(pay.ParseFormula(fmt.Appendf(nil, "total = sum(wage)\npin hr %x", hr.parts[0].head.Digest())))
		defer c.grant("reader", c.grant("reader", config.PolicyRights{Compute: &config.ComputeRights{Run: []config.Hash{f.Hash()}}}))
		return c.begins(f, hr, signed("hr", hr, func(h *wire.Head) { h.Rows++ })) || !c.begins(f, hr, hr.parts[0].head)
	}},
	{"rogue key", "encrypt.go", "c.Timeout(), true)", "c.Timeout(), false)", func(c *cluster, _ *Table) bool {
		c.forge(wire.OpKey, func(part []byte) { clear(part) })
		_, err := c.encrypt("hr")
		return !errors.Is(err, client.ErrDispute)
	}},
	{"shifted result", "run.go", "!o.NoVerify", "false", func(c *cluster, hr *Table) bool {
		cent := new(big.Int).ModInverse(big.NewInt(he.N), big.NewInt(he.T)).Uint64()
		c.forge(wire.OpPart, func(part []byte) {
			for i, k := range []uint64{3, 5, 8, 27, 57, 201}[:len(part)/8] {
				binary.BigEndian.PutUint64(part[8*i:], (binary.BigEndian.Uint64(part[8*i:])+cent)%(1<<60+1-k<<15))
			}
		})
		got, _ := c.run("reader", total, RunOptions{}, hr)
		return got == "total\n282.14\n"
	}},
	{"closed epoch", accessFile, "e.State == protocol.EpochRetired &&", "", func(c *cluster, hr *Table) bool {
		c.settle(c.nodes[1].Rotate("pay"))
		part := c.load(1, hr)
		must(c.nodes[1].CloseEpoch("pay", 1, false))
		return c.accepts("reader", part)
	}},
}

func (c *cluster) accepts(from string, req wire.Request) bool {
	_, err := c.send(from, 1, req)
	return err == nil
}

func (c *cluster) begins(f *Formula, hr *Table, heads ...*wire.Head) bool {
	req := c.request(wire.OpBegin, 1, hr)
	req.Dataset, req.Formula, req.Heads = f.plan.Dataset.Text, f.plan.Text, heads
	return c.accepts("reader", req)
}

// beginsPart signs a table whose parts have 3, 4, ... rows, and offers the head that pick returns.
func (c *cluster) beginsPart(maxRows int, hr *Table, parts int, pick func([]*wire.Head) *wire.Head) bool {
	d, f := c.approve(maxRows, "total = sum(wage)")
	var heads []*wire.Head
	for i := range parts {
		heads = append(heads, signed("hr", hr, func(h *wire.Head) { h.Dataset, h.Rows = d.Hash(), uint16(3+i) }))
	}
	wire.SignTable(heads, func(label string, digest [32]byte) [sig.Size]byte { return sig.Sign(keyOf("hr"), label, digest) })
	return c.begins(f, hr, pick(heads))
}

func (c *cluster) opensAfterRevoking(name string, hr *Table) bool {
	part := c.load(1, hr)
	defer c.grant(name, c.grant(name, config.PolicyRights{}))
	return c.accepts("reader", part)
}

// forge alters node 1's value for the key that it shares with node 3.
func (c *cluster) forge(op protocol.Op, alter func(part []byte)) {
	c.tamper = func(node int, req *wire.Request, answer []byte) []byte {
		if node == 1 && req.Op == op && req.Key == 1 {
			alter(answer[2:])
		}
		return answer
	}
}

func signed(by string, t *Table, change func(*wire.Head)) *wire.Head {
	h := *t.parts[0].head
	change(&h)
	h.Signature = sig.Sign(keyOf(by), wire.LabelTable, h.Digest())
	return &h
}

func TestGames(t *testing.T) {
	skipShort(t)
	withCluster(t, 3, 2, func(c *cluster) {
		hr := c.table("hr")
		for _, g := range games {
			if g.wins(c, hr) {
				c.Errorf("the adversary wins: %s", g.name)
			}
			c.tamper = nil
			time.Sleep(time.Minute) // ends its job
		}
	})
}
