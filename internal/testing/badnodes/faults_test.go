//go:build system

package badnodes

import (
	"context"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/protocol"
)

// A fault is how the bad node treats a client's requests.
type fault struct {
	name    string
	affects func(request []byte) bool
	respond responder
}

// A responder may call handle for the response of an honest node.
type responder func(ctx context.Context, request []byte, handle func() []byte) ([]byte, error)

// A fault that affects only work is harder to notice, since the node looks healthy when it is chosen.
var faults = []fault{
	{"dead", always, dead},
	{"silent", always, silent},
	{"silent at work", isWork, silent},
	{"slow at work", isWork, slow},
	{"slow link", always, slowLink},
	{"lying at work", isWork, lying(flipBit)},
	{"lying in decryptions", isDecryption, lying(flipBit)},
	{"lying throughout", always, lying(func(response []byte) { clear(response[6:]) })},
}

func always([]byte) bool { return true }

func isWork(request []byte) bool {
	work := []protocol.Op{protocol.OpEncrypt, protocol.OpDecrypt, protocol.OpOpen, wire.OpKey, wire.OpPut, wire.OpPart}
	return slices.Contains(work, protocol.RequestOp(request))
}

// isDecryption selects the last step of a read, so that no earlier one exposes the node.
func isDecryption(request []byte) bool {
	op := protocol.RequestOp(request)
	return op == protocol.OpDecrypt || op == wire.OpPart
}

func flipBit(response []byte) { response[6] ^= 1 }

func dead(context.Context, []byte, func() []byte) ([]byte, error) { return nil, p2p.ErrUnreachable }

func silent(ctx context.Context, _ []byte, _ func() []byte) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// slow stays within the client's timeout.
func slow(ctx context.Context, _ []byte, handle func() []byte) ([]byte, error) {
	return after(ctx, 20*time.Second, handle())
}

func slowLink(ctx context.Context, request []byte, handle func() []byte) ([]byte, error) {
	const perByte = 4 * time.Microsecond // 2 Mbit/s
	response := handle()
	return after(ctx, time.Duration(len(request)+len(response))*perByte, response)
}

func after(ctx context.Context, delay time.Duration, response []byte) ([]byte, error) {
	if !ctxio.Sleep(ctx, delay) {
		return nil, ctx.Err()
	}
	return response, nil
}

// lying alters the responses that are long enough to have a value.
func lying(alter func(response []byte)) responder {
	return func(_ context.Context, _ []byte, handle func() []byte) ([]byte, error) {
		response := slices.Clone(handle())
		if body, err := protocol.OpenAnswer(response); err == nil && len(body) >= 16 {
			alter(response)
		}
		return response, nil
	}
}
