package he_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/sig"
)

func sourceKey(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func datasetTable(name string, columns ...string) plan.Table {
	t := plan.Table{Name: name, Source: [32]byte(sourceKey(name)[32:])}
	for _, c := range columns {
		t.Columns = append(t.Columns, he.Must(plan.ParseColumn(c)))
	}
	return t
}

// sharesOf returns the shares of a keyset whose key number i is 32 bytes of value i.
func sharesOf(p dprf.Params, id he.KeyID) (shares []he.Share) {
	layout := he.Must(dprf.NewLayout(p))
	for number := range p.Keys() {
		node := layout.Set(number).First()
		var keys []secret.Bytes
		for _, held := range layout.HeldBy(node) {
			keys = append(keys, secret.New(bytes.Repeat([]byte{byte(held)}, 32)))
		}
		seed, _ := he.Must(dprf.NewShare(layout, node, keys)).ComputeSeed(number)
		shares = append(shares, he.Share{ID: id, Number: number, Seed: seed})
	}
	return shares
}

// The files are frozen: stored tables and approved hashes depend on every byte. The table's
// 9 MiB of pieces are reproduced from seeds, and its signed head holds their hashes.
func TestVectors(t *testing.T) {
	skipShort(t)
	d := he.Must(plan.NewDataset("pay", 2, 0, []plan.Table{datasetTable("time", "hours 0 300.0"), datasetTable("hr", "wage -5 300.00")}))
	f := he.Must(plan.ParseFormula(d, []byte("cube = wage*wage*wage - 0.5*wage\ntotal = sum(wage)")))
	ids := wire.EncodeIDs([]string{"a", "b"})
	head := &wire.Head{Scope: wire.Scope{Keyset: [16]byte{1}, Epoch: 1, Batch: "may"}, Dataset: d.Hash, Table: 1, Rows: 2, RowsHash: wire.RowsHash(ids)}
	shares := sharesOf(dprf.Params{N: 3, T: 2}, head.KeyID(d.Hash))
	got := fmt.Appendf(nil, "%s%sds %x\nfh %x\nid %x\n", d.Text, f.Text, d.Hash, f.Hash, shares[0].ID)
	for i, s := range shares {
		got = fmt.Appendf(got, "x_%d %x\nb_%[1]d %[3]x\n", i, s.Seed.Expose(), wire.PartHash(s.Public()))
	}
	pieces := he.Must(he.KeyOf(shares).EncryptSeeded([]int64{-500, 28713}))
	for i, piece := range pieces {
		head.Pieces = append(head.Pieces, wire.PieceHash(piece))
		got = fmt.Appendf(got, "piece_%d %x\n", i, head.Pieces[i])
	}
	for _, out := range f.Outputs {
		parts := he.PartsOf(shares, he.Must(he.Evaluate(out.Terms, out.Sum, []he.Column{1: he.ColumnOf(pieces, nil)}, he.Never)))
		for i, part := range parts {
			got = fmt.Appendf(got, "%s p_%d %x\n", out.Name, i, wire.PartHash(part))
		}
		values := he.Must(he.Open(parts, out.Sum))
		got = fmt.Appendln(got, out.Name, values[:min(2, len(values))])
	}
	head.Signature = sig.Sign(sourceKey("hr"), wire.LabelTable, head.Digest())
	for op := wire.OpKey; op <= wire.OpEnd; op++ {
		req := wire.Request{Op: op, Scope: head.Scope, Attempt: 1, Dataset: d.Text, Formula: f.Text, Heads: []*wire.Head{head}, Table: 1, Piece: pieces[0], Key: 2, Full: true}
		got = fmt.Appendf(got, "request_%d %x\n", uint8(op), wire.PartHash(req.Encode()))
	}
	start := append(binary.BigEndian.AppendUint32(head.Append(nil), uint32(len(ids))), ids...)
	wantFiles(t, map[string][]byte{"testdata/vectors.txt": got, "testdata/table-v1.head": start})
}

func TestVectorsOfParts(t *testing.T) {
	skipShort(t)
	d := he.Must(plan.NewDataset("pay", 2, 40000, []plan.Table{datasetTable("time", "hours 0 300.0"), datasetTable("hr", "wage -5 300.00")}))
	f := he.Must(plan.ParseFormula(d, []byte("let year = 13*wage\nmonth = round(year/12, 2)")))
	scope := wire.Scope{Keyset: [16]byte{1}, Epoch: 1, Batch: "may"}
	pieces := he.Must(he.KeyOf(sharesOf(dprf.Params{N: 3, T: 2}, scope.KeyID(d.Hash))).EncryptSeeded([]int64{-500, 28713}))
	file := wire.Preamble(scope)
	var heads []*wire.Head
	for _, names := range [][]string{{"a", "b"}, {"c", "d"}} {
		ids := wire.EncodeIDs(names)
		head := &wire.Head{Scope: scope, Dataset: d.Hash, Table: 1, Rows: 2, RowsHash: wire.RowsHash(ids)}
		for _, piece := range pieces {
			head.Pieces = append(head.Pieces, wire.PieceHash(piece))
		}
		heads, file = append(heads, head), append(binary.BigEndian.AppendUint32(file, uint32(len(ids))), ids...)
	}
	wire.SignTable(heads, func(label string, digest [32]byte) [sig.Size]byte { return sig.Sign(sourceKey("hr"), label, digest) })
	got := fmt.Appendf(nil, "%s%sds %x\nfh %x\nd_0 %x\nd_1 %x\ndigest %x\n",
		d.Text, f.Text, d.Hash, f.Hash, heads[0].Parts[0], heads[0].Parts[1], heads[0].Digest())
	wantFiles(t, map[string][]byte{"testdata/vectors-v2.txt": got, "testdata/table-v2.head": append(file, wire.Trailer(heads)...)})
}

func wantFiles(t *testing.T, files map[string][]byte) {
	for name, got := range files {
		if !bytes.Equal(got, he.Must(os.ReadFile(name))) {
			t.Errorf("%s differs: %q", name, got)
		}
	}
}

func TestKeyIDSeparatesScopes(t *testing.T) {
	ids := map[he.KeyID]bool{wire.Scope{}.KeyID([32]byte{1}): true}
	for _, s := range []wire.Scope{{}, {Keyset: [16]byte{1}}, {Epoch: 1}, {Batch: "a"}} {
		ids[s.KeyID([32]byte{})] = true
	}
	if len(ids) != 5 {
		t.Errorf("%d keys for 5 scopes", len(ids))
	}
}

func skipShort(t *testing.T) {
	if testing.Short() {
		t.Skip("ring arithmetic is slow under the race detector")
	}
}
