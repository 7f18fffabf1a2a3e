package client

import (
	"context"

	"github.com/tae/tae/protocol"
)

// A KeysetInfo describes a keyset, as all its members have signed it.
type KeysetInfo struct {
	Name   string
	ID     string // hexadecimal
	Suite  string
	N, T   int
	Modes  []string
	Epoch  int   // the active one, under which clients encrypt
	Epochs []int // those whose certificates are known, ascending
	// WrappedKeySize is the size in bytes of a wrapped data key of 32 bytes. Under tae3
	// it grows by 32 bytes for every doubling of the number of calls that share a
	// request, and by at most 224 bytes. A rotation can lengthen it to the same limit.
	WrappedKeySize int
}

// Info asks the nodes for the present state of the keyset. If no node answers, it returns
// the state that the client knew before, or a *QuorumError if it knew none.
func (k *Keyset) Info(ctx context.Context) (*KeysetInfo, error) {
	ctx, cancel, err := k.c.bound(ctx)
	if err != nil {
		return nil, err
	}
	defer cancel()
	known := k.newest()
	cert, err := k.c.view.Certificate(ctx, k.name)
	if err != nil {
		return nil, err
	}
	if known != nil {
		if newest, err := k.c.view.AskCertificate(ctx, k.name); err == nil {
			cert = newest
		}
	}
	info := &KeysetInfo{Name: cert.Name, ID: cert.Keyset.String(), Suite: cert.Suite.String(), N: cert.N, T: cert.T, Epoch: int(cert.Epoch),
		Epochs: k.c.view.Certs.Epochs(k.name), WrappedKeySize: protocol.MessageSize(cert.Suite, cert.Params(), 32)}
	for _, m := range cert.Modes.List() {
		info.Modes = append(info.Modes, m.String())
	}
	return info, nil
}
