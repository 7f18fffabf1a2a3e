package peer

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// OpDependence asks how many of a node's keysets still need another node. The response is
// advisory: it decides when a node acts on its operator's order, never what it approves.
const OpDependence = protocol.OpMember + 7

// A Dependence is the response to OpDependence.
type Dependence struct {
	Swap    admin.Swap // the replacement that the node's operator is running, or zero
	Keysets uint32
}

// Answer encodes the response.
func (d Dependence) Answer() []byte {
	b := cryptobyte.NewBuilder(OK(slices.Concat(d.Swap.Old[:], d.Swap.New[:], d.Swap.Proposer[:])))
	b.AddUint32(d.Keysets)
	return b.BytesOrPanic()
}

func readDependence(s cryptobyte.String) (d Dependence, err error) {
	if !s.CopyBytes(d.Swap.Old[:]) || !s.CopyBytes(d.Swap.New[:]) || !s.CopyBytes(d.Swap.Proposer[:]) || !s.ReadUint32(&d.Keysets) || !s.Empty() {
		return Dependence{}, ErrMalformed
	}
	return d, nil
}

// A DependenceReport is one node's response, or the reason why there is none.
type DependenceReport struct {
	Dependence
	Name string
	Err  error
}

// AskDependence asks about the node with this key, at all nodes but it and this one.
func AskDependence(ctx context.Context, t Transport, r Roster, key [32]byte) []DependenceReport {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	places := slices.DeleteFunc(r.Others(), func(place int) bool { return r.Node(place).Key == key })
	reports := make([]DependenceReport, len(places))
	var group sync.WaitGroup
	for i, place := range places {
		group.Go(func() {
			body, err := Ask(ctx, t, place, append([]byte{Version, byte(OpDependence)}, key[:]...))
			if err == nil {
				reports[i].Dependence, err = readDependence(body)
			}
			reports[i].Name, reports[i].Err = r.Name(place), err
		})
	}
	group.Wait()
	return reports
}
