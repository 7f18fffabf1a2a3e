package protocol

import (
	"bytes"
	"testing"

	"github.com/tae/tae/internal/crypto/labelhash"
)

// What counters read of a request is what the record of it says.
func TestGlanceAgreesWithSummary(t *testing.T) {
	quorum := []byte{1, 2}
	target := func(op Op) []byte {
		b := append([]byte{wireVersion, byte(op), 1, 1, 0}, bytes.Repeat([]byte{7}, 16)...)
		b = append(b, 0, 3, 0, 1, 0, 0, 0, 0, byte(len(quorum)))
		return append(b, quorum...)
	}
	requests := map[string][]byte{
		"encrypt": append(append(append(target(OpEncrypt), 3), make([]byte, 4*32)...), append([]byte{0, 2}, make([]byte, 64)...)...),
		"decrypt": append(target(OpDecrypt), 1, 4),
		"rotate":  append(target(OpRotate), 0, 4, 0, 1, 0, 9),
	}
	for name, req := range requests {
		s, ok := Summarize(req)
		g, ok2 := GlanceAt(req)
		if s.Request == [32]byte{} {
			t.Errorf("%s: no hash", name)
		}
		s.Request = [32]byte{}
		if !ok || !ok2 || g != s || g.Items == 0 {
			t.Errorf("%s: %+v %v, want %+v %v", name, g, ok2, s, ok)
		}
		for cut := range req {
			GlanceAt(req[:cut]) // must not panic
		}
		if _, ok := GlanceAt(req[:targetFixed-1]); ok {
			t.Errorf("%s: a request that is cut off is read", name)
		}
		if n := testing.AllocsPerRun(100, func() { GlanceAt(req) }); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
	if _, ok := GlanceAt(StatusRequest()); ok {
		t.Error("a status request is one on objects")
	}
}

func TestAuditIDsOmitRejectedItems(t *testing.T) {
	req := append((&target{op: OpDecrypt, suite: SuiteTAE1, mode: ModeSealed}).append(nil), 0, 2)
	req = append(append(req, bytes.Repeat([]byte{1}, 80)...), bytes.Repeat([]byte{2}, 80)...)
	ids, rotated := AuditIDs(req, []byte{wireVersion, byte(CodeOK), byte(CodeBadProof), byte(CodeOK)})
	if !bytes.Equal(ids, bytes.Repeat([]byte{2}, auditIDSize)) || len(rotated) != 0 {
		t.Error(ids, rotated)
	}
}

func TestAuditIDsOfEveryLength(t *testing.T) {
	response := []byte{wireVersion, byte(CodeOK), byte(CodeOK), byte(CodeOK)}
	for _, op := range []Op{OpDecrypt, OpRotate} {
		for _, suite := range []Suite{SuiteTAE1, SuiteTAE3} {
			for mode := range Mode(6) {
				req := append((&target{op: op, suite: suite, mode: mode}).append(nil), 0, 2)
				req = append(req, make([]byte, 500)...)
				for cut := range req {
					if ids, _ := AuditIDs(req[:cut:cut], response); len(ids) != 0 && len(ids) != 2*auditIDSize {
						t.Fatal(op, suite, mode, cut, ids)
					}
				}
			}
		}
	}
}

func TestRequestHashFollowsTheSpecification(t *testing.T) {
	p := hashed{target: []byte("target"), commitments: []byte("c"), items: []byte("items")}
	if p.sum() != labelhash.New(labelAudit).Var(p.target).Fixed(p.commitments).Var(p.items).Sum() {
		t.Error("the hashes differ")
	}
}
