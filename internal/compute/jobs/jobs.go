// Package jobs answers a node's compute requests (docs/spec/compute.md). It stores nothing
// and keeps no key between requests, so a change of policy or epoch applies mid-job.
package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/protocol"
)

type service struct {
	slot slot
	lane *lane
}

// Operations returns the compute operations, with new state for one node.
func Operations() []node.Operation {
	s := &service{lane: newLane()}
	const keyless = "uses no key share"
	return []node.Operation{
		{Code: wire.OpKey, Callers: node.Clients, Rule: policy.ComputeWrite, HandleWithShares: withShares(s.key), Audit: s.describe},
		{Code: wire.OpBegin, Callers: node.Clients, Rule: policy.ComputeRun, Handle: handler(s.begin), Audit: s.describe},
		{Code: wire.OpPut, Callers: node.Clients, Rule: policy.ComputeRun, Handle: handler(s.put), Unaudited: keyless},
		{Code: wire.OpPart, Callers: node.Clients, Rule: policy.ComputeRun, HandleWithShares: withShares(s.part), Audit: s.describe},
		{Code: wire.OpEnd, Callers: node.Clients, Handle: handler(s.end), Unaudited: keyless},
	}
}

// handler adds the encoding to serve.
func handler(serve func(context.Context, *node.Request, *wire.Request) ([]byte, error)) func(context.Context, *node.Request) []byte {
	return func(ctx context.Context, r *node.Request) []byte {
		req, err := wire.ParseRequest(r.Bytes)
		if err != nil {
			return encode(nil, err)
		}
		return encode(serve(ctx, r, req))
	}
}

// withShares is handler for the operations that use a key.
func withShares(
	serve func(context.Context, *node.Request, *wire.Request, *protocol.Server) ([]byte, error),
) func(context.Context, *node.Request, *protocol.Server) []byte {
	return func(ctx context.Context, r *node.Request, server *protocol.Server) []byte {
		req, err := wire.ParseRequest(r.Bytes)
		if err != nil {
			return encode(nil, err)
		}
		return encode(serve(ctx, r, req, server))
	}
}

// encode returns a response. An error that is no refusal means a malformed request.
func encode(body []byte, err error) []byte {
	if err == nil {
		return peer.OK(body)
	}
	if refusal, ok := errors.AsType[*protocol.Refusal](err); ok {
		return refusal.Append(nil)
	}
	return peer.Refusal(protocol.CodeMalformed, "%v", err)
}

func (s *service) key(ctx context.Context, r *node.Request, req *wire.Request, server *protocol.Server) ([]byte, error) {
	dataset, err := openDataset(r, req)
	if err != nil {
		return nil, err
	}
	return s.lane.run(ctx, r.From.Key, func() ([]byte, error) {
		if err := authorize(r, req, dataset.Keyset, 1); err != nil {
			return nil, err
		}
		return respond(req, server, req.Scope, req.Scope.KeyID(dataset.Hash), he.Share.Public)
	})
}

func (s *service) begin(ctx context.Context, r *node.Request, req *wire.Request) ([]byte, error) {
	dataset, err := openDataset(r, req)
	if err != nil {
		return nil, err
	}
	formula, err := plan.ParseFormula(dataset, req.Formula)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(formula.Text, req.Formula) {
		return nil, errors.New("the formula is not in canonical form")
	}
	if err := wire.Admit(formula, req.Scope, req.Heads); err != nil {
		return nil, err
	}
	if err := checkSources(r, formula); err != nil {
		return nil, err
	}
	j := newJob(r.From.Key, *req, formula)
	return j.id[:], s.slot.take(j, p2p.Disconnected(ctx), func() error { return authorize(r, req, dataset.Keyset, 1) })
}

// resume returns the caller's job, if the node would still let it begin.
func (s *service) resume(ctx context.Context, r *node.Request, id wire.JobID) (*job, error) {
	j, err := s.slot.find(r.From.Key, id)
	if err != nil {
		return nil, err
	}
	s.slot.attach(j, p2p.Disconnected(ctx))

	err = checkEpoch(r, &j.begin)
	if err == nil {
		err = checkSources(r, j.formula)
	}
	return j, err
}

func (s *service) put(ctx context.Context, r *node.Request, req *wire.Request) ([]byte, error) {
	j, err := s.resume(ctx, r, req.Job)
	if err != nil {
		return nil, err
	}
	return s.lane.run(ctx, r.From.Key, func() ([]byte, error) { return nil, j.put(req.Table, int(req.Index), req.Piece) })
}

func (s *service) part(ctx context.Context, r *node.Request, req *wire.Request, server *protocol.Server) ([]byte, error) {
	j, err := s.resume(ctx, r, req.Job)
	if err != nil {
		return nil, err
	}
	return s.lane.run(ctx, r.From.Key, func() ([]byte, error) {
		result, err := j.result(ctx, int(req.Output))
		if err != nil {
			return nil, err
		}
		scope := j.begin.Scope
		return respond(req, server, scope, scope.KeyID(j.formula.Dataset.Hash), func(s he.Share) []byte { return s.Part(result) })
	})
}

func (s *service) end(_ context.Context, r *node.Request, req *wire.Request) ([]byte, error) {
	j, err := s.slot.find(r.From.Key, req.Job)
	if err == nil {
		s.slot.release(j.id)
	}
	return nil, err
}

// respond returns a value of the requested share, or its hash. checkEpoch must have accepted the scope.
func respond(req *wire.Request, server *protocol.Server, scope wire.Scope, id he.KeyID, value func(he.Share) []byte) ([]byte, error) {
	epoch := server.Keyset(scope.Keyset).Epochs[scope.Epoch]
	seed, ok := epoch.Share.ComputeSeed(int(req.Key))
	if !ok {
		return nil, fmt.Errorf("this node does not hold key %d", req.Key)
	}
	defer seed.Wipe()
	v := value(he.Share{ID: id, Number: int(req.Key), Seed: seed})
	if req.Full {
		return v, nil
	}
	hash := wire.PartHash(v)
	return hash[:], nil
}
