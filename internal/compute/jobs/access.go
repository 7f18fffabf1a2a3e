package jobs

import (
	"encoding/hex"
	"fmt"

	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/protocol"
)

func refuse(code protocol.Code, format string, args ...any) *protocol.Refusal {
	return &protocol.Refusal{Code: code, Text: fmt.Sprintf(format, args...)}
}

// resource returns the policy list and the entry that a key or begin request needs.
func resource(req *wire.Request) (list, entry string) {
	list, hash := "write", plan.DatasetHash(req.Dataset)
	if req.Op == wire.OpBegin {
		list, hash = "run", plan.FormulaHash(hash, req.Formula)
	}
	return list, hex.EncodeToString(hash[:])
}

func authorize(r *node.Request, req *wire.Request, keyset string, items int) error {
	list, entry := resource(req)
	refusal := r.Authorize(keyset, entry, items)
	if refusal == nil {
		return nil
	}
	if refusal.Code == protocol.CodeDenied {
		refusal.Text += fmt.Sprintf(": its policy lacks compute: {%s: [%s]}", list, entry)
	}
	return refusal
}

// openEpoch checks a key or begin request in the order of section 8.4 of the specification.
func openEpoch(r *node.Request, req *wire.Request) (*protocol.Epoch, error) {
	k := r.Server.Keyset(req.Scope.Keyset)
	if k == nil {
		return nil, refuse(protocol.CodeUnknownKeyset, "no keyset %v here", req.Scope.Keyset)
	}
	if k.Damaged != "" {
		return nil, &protocol.Refusal{Code: protocol.CodeNotServing, Text: k.Damaged, RetryAfter: k.RetryAfter}
	}
	if err := authorize(r, req, k.Active.Certificate.Name, 0); err != nil {
		return nil, err
	}
	use := protocol.Summary{Op: protocol.RequestOp(r.Bytes), Keyset: req.Scope.Keyset, Epoch: req.Scope.Epoch}
	switch use.Op {
	case wire.OpKey:
		use.Op = protocol.OpEncrypt
	case wire.OpBegin, wire.OpBeginExtended:
		use.Op = protocol.OpDecrypt
	}
	if refusal := r.Use(use); refusal != nil {
		return nil, refusal
	}
	if err := plan.CheckKeyset(k.Active.Certificate); err != nil {
		return nil, refuse(protocol.CodeMode, "%v", err)
	}
	var refusal *protocol.Refusal
	switch e := k.Epochs[req.Scope.Epoch]; {
	case e == nil || e.Share == nil || e.Certificate.Attempt != req.Attempt:
		refusal = refuse(protocol.CodeUnknownEpoch, "epoch %d attempt %d is not held here", req.Scope.Epoch, req.Attempt)
	case e.State == protocol.EpochActive, e.State == protocol.EpochRetired && req.Op == wire.OpBegin:
		// An operator must see that an epoch is in use before destroying it.
		if e.Used != nil && req.Op == wire.OpBegin {
			e.Used(protocol.OpDecrypt)
		}
		return e, nil
	default:
		refusal = refuse(protocol.CodeEpochRetired, "epoch %d is %v; encrypt the tables under epoch %d", req.Scope.Epoch, e.State, k.Active.Certificate.Epoch)
	}
	refusal.Certificate = k.Active.Encoded
	return nil, refusal
}

// openDataset parses the dataset only after the policy has approved its bytes.
func openDataset(r *node.Request, req *wire.Request) (*protocol.Epoch, *plan.Dataset, error) {
	epoch, err := openEpoch(r, req)
	if err != nil {
		return nil, nil, err
	}
	dataset, err := plan.ParseDataset(req.Dataset)
	if err == nil && dataset.Keyset != epoch.Certificate.Name {
		err = fmt.Errorf("the dataset names keyset %s, not %s", dataset.Keyset, epoch.Certificate.Name)
	}
	return epoch, dataset, err
}

// checkSources refuses the tables of a source whose right was never granted, or revoked.
func checkSources(r *node.Request, f *plan.Formula) error {
	d := f.Dataset
	for _, index := range f.Tables() {
		t := d.Tables[index]
		if r.Gate.Decide(protocol.Caller{Key: t.Source}, d.Keyset, hex.EncodeToString(d.Hash[:]), policy.ComputeWrite, 0) != nil {
			return refuse(protocol.CodeDenied, "the source of table %s lacks compute: {write: [%x]}", t.Name, d.Hash)
		}
	}
	return nil
}
