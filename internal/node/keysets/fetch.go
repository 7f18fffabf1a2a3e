package keysets

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"slices"

	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/dkg"
	"github.com/tae/tae/protocol/keygen"
)

// A fetcher asks other members for certificates and keys. It has no state and takes no lock.
type fetcher struct{ roster peer.Roster }

// shownCertificate is a certificate, and the places of the nodes that show it.
type shownCertificate struct {
	cert   *protocol.Certificate
	places []int
	others []shownCertificate // older certificates of the same epoch, the newest first
}

// errNoMember says that all other nodes have answered, and none shows a certificate that
// names this node. The keyset was never complete, or this node has left it.
var errNoMember = errors.New("no other node has a keyset of this name with this node as a member")

// errNotNamed says that a node shows the certificate of a keyset without this node.
var errNotNamed = errors.New("sent a certificate that does not name this node")

// askCertificates asks all nodes for the certificates of the live epochs of a keyset. It
// returns the newest one of each epoch that this node has signed as a member, so nobody
// can make one up. Liars can only show one that is too old; its keys are useless but
// harmless.
func (ft fetcher) askCertificates(ctx context.Context, t peer.Transport, name string, problems map[string]string) ([]shownCertificate, error) {
	byEpoch, unsure := map[uint16][]shownCertificate{}, false
	for _, place := range ft.roster.Others() {
		certs, err := ft.askCertificate(ctx, t, place, name, byEpoch)
		if err != nil {
			problems[ft.roster.Name(place)] = err.Error()
			unsure = unsure || !errors.Is(err, errNotNamed) && !peer.RefusedWith(err, protocol.CodeUnknownKeyset)
		}
		for _, cert := range certs {
			list := byEpoch[cert.Epoch]
			i := slices.IndexFunc(list, func(s shownCertificate) bool { return s.cert.Digest() == cert.Digest() })
			if i < 0 {
				list, i = append(list, shownCertificate{cert: cert}), len(list)
			}
			list[i].places = append(list[i].places, place)
			byEpoch[cert.Epoch] = list
		}
	}
	if len(byEpoch) == 0 && !unsure {
		return nil, errNoMember
	}
	if len(byEpoch) == 0 {
		return nil, errors.New("no member sent its certificate")
	}
	var all []shownCertificate
	for _, list := range byEpoch {
		slices.SortFunc(list, func(a, b shownCertificate) int {
			if a.cert.Newer(b.cert) {
				return -1
			}
			return 1
		})
		list[0].others = list[1:]
		all = append(all, list[0])
	}
	slices.SortFunc(all, func(a, b shownCertificate) int { return int(b.cert.Epoch) - int(a.cert.Epoch) })
	return all, nil
}

func (ft fetcher) askCertificate(ctx context.Context, t peer.Transport, place int, name string, verified map[uint16][]shownCertificate) (valid []*protocol.Certificate, err error) {
	ctx, cancel := context.WithTimeout(ctx, peer.CallTimeout)
	defer cancel()
	answer, err := t.Call(ctx, place, peer.CertificateRequest(name))
	if err != nil {
		return nil, err
	}
	certs, err := protocol.ParseKeysetsAnswer(answer)
	if err != nil {
		return nil, err
	}
	for _, cert := range certs {
		if i := slices.IndexFunc(verified[cert.Epoch], func(s shownCertificate) bool { return s.cert.Equal(cert) }); i >= 0 {
			valid = append(valid, verified[cert.Epoch][i].cert)
			continue
		}
		if _, err := cert.VerifyAmong(ft.roster.Keys()); err != nil {
			return valid, err
		}
		if cert.Name != name || ft.roster.OwnIndex(&cert.Terms) == 0 {
			return valid, errNotNamed
		}
		if err := cert.Prepare(); err != nil {
			return valid, err
		}
		valid = append(valid, cert)
	}
	return valid, nil
}

// overElsewhere reports whether all other nodes say that an attempt is over or unknown to
// them, or show a newer certificate without this node. One honest node that still has a
// use for the attempt, or that does not answer, is enough to keep it.
func (ft fetcher) overElsewhere(ctx context.Context, t peer.Transport, id keygen.ID) bool {
	request := (&peer.Exchange{ID: id, Phase: keygen.AwaitCommits}).Request()
	for _, place := range ft.roster.Others() {
		body, err := peer.Ask(ctx, t, place, request)
		if peer.RefusedWith(err, protocol.CodeUnknownKeyset) || peer.RefusedWith(err, protocol.CodeDenied) {
			continue // it does not know the attempt, or not with this node as a member
		}
		if err != nil {
			return false
		}
		e, err := peer.ReadExchange(body)
		if err != nil {
			return false
		}
		left := e.Cert != nil && ft.roster.OwnIndex(&e.Cert.Terms) == 0
		if !left && e.Phase != keygen.Abandoning && e.Phase != keygen.Abandoned && e.Phase != keygen.Destroyed {
			return false
		}
	}
	return true
}

// fetchKeys gets this node's keys of a certificate's epoch from the members that hold the
// certificate.
func (ft fetcher) fetchKeys(ctx context.Context, t peer.Transport, cert *protocol.Certificate, places []int, problems map[string]string) ([]secret.Bytes, error) {
	r := &peer.RepairRequest{Cert: cert.Digest(), Index: ft.roster.OwnIndex(&cert.Terms)}
	if cert.Suite == protocol.SuiteTAE1 {
		return ft.fetchKeys1(ctx, t, cert, r, places, problems)
	}
	return ft.fetchShares3(ctx, t, cert, r, places, problems)
}

// fetchKeys1 asks one member after the other for the keys that both should hold. It keeps
// the keys that match the certificate's key-check values.
func (ft fetcher) fetchKeys1(ctx context.Context, t peer.Transport, cert *protocol.Certificate, r *peer.RepairRequest, places []int, problems map[string]string) ([]secret.Bytes, error) {
	layout, session := cert.Terms.Layout(), cert.Session()
	held := layout.HeldBy(r.Index)
	found := map[int]secret.Bytes{}
	r.Step = peer.RepairKeys
	for _, place := range places {
		member := ft.roster.Position(&cert.Terms, place)
		if member == 0 {
			continue // it shows the certificate, but holds no keys
		}
		var both []int
		for _, key := range held {
			if layout.Set(key).Has(member) {
				both = append(both, key)
			}
		}
		body, err := peer.Ask(ctx, t, place, r.Append())
		if err != nil {
			problems[ft.roster.Name(place)] = err.Error()
			continue
		}
		keys, err := peer.SplitKeys(body, len(both))
		clear(body)
		for i := range keys {
			if session.KeyCheck(layout.Set(both[i]), keys[i]) == cert.Checks[both[i]] {
				found[both[i]] = keys[i]
			} else {
				err = errors.New("sent a key that does not match the certificate")
			}
		}
		if err != nil {
			problems[ft.roster.Name(place)] = err.Error()
		}
	}
	all := make([]secret.Bytes, len(held))
	for i, key := range held {
		if all[i] = found[key]; all[i].Len() == 0 {
			return nil, fmt.Errorf("no reachable member holds the key of nodes %v", layout.Set(key))
		}
	}
	return all, nil
}

// fetchShares3 runs repairs with t members until one succeeds. It leaves out who fails, so
// that it finds t members that help, however few they are. A liar can make others fail; the
// next attempt begins with all of them again.
func (ft fetcher) fetchShares3(ctx context.Context, t peer.Transport, cert *protocol.Certificate, r *peer.RepairRequest, places []int, problems map[string]string) ([]secret.Bytes, error) {
	members := map[int]int{} // by index, the place
	for _, place := range places {
		if i := ft.roster.Position(&cert.Terms, place); i > 0 && i != r.Index {
			members[i] = place
		}
	}
	for asked := len(members); ; {
		_, _ = rand.Read(r.Nonce[:])
		if r.Helpers = pickHelpers(members, cert.T, r.Nonce); len(r.Helpers) < cert.T {
			return nil, fmt.Errorf("%d of %d members that hold the certificate are available for the repair; %d are needed", len(members), asked, cert.T)
		}
		keys, failed, err := ft.runRepair3(ctx, t, cert, r, members)
		if len(failed) == 0 {
			return keys, err
		}
		for h, err := range failed {
			problems[ft.roster.Name(members[h])] = err.Error()
			delete(members, h)
		}
	}
}

// runRepair3 runs one repair with the helpers of r. It returns the helpers that failed.
func (ft fetcher) runRepair3(ctx context.Context, t peer.Transport, cert *protocol.Certificate, r *peer.RepairRequest, members map[int]int) (keys []secret.Bytes, failed map[int]error, err error) {
	failed = map[int]error{}
	ask := func(h int) []byte {
		body, err := peer.Ask(ctx, t, members[h], r.Append())
		if err != nil {
			failed[h] = err
		}
		return body
	}
	r.Step, r.Blinds = peer.RepairBlind, nil
	blinds := map[int][]byte{}
	for _, h := range r.Helpers {
		blinds[h] = ask(h)
	}
	if len(failed) > 0 {
		return nil, failed, nil
	}
	r.Step = peer.RepairSum
	for _, h := range r.Helpers {
		r.Blinds = append(r.Blinds, blinds[h])
	}
	sums := map[int]secret.Bytes{}
	defer wipeAll(sums)
	for _, h := range r.Helpers {
		sums[h] = secret.New(ask(h))
		if len(failed) > 0 {
			return nil, failed, nil // perhaps because of another helper, so ask no more
		}
	}
	share, blsShare, err := repairRun(cert, r).Recover(blinds, sums)
	if f := (*dkg.Fault)(nil); errors.As(err, &f) && f.Node > 0 {
		return nil, map[int]error{f.Node: errors.New(f.Reason)}, nil
	} else if err != nil {
		return nil, nil, err
	}
	return []secret.Bytes{share, blsShare}, nil, nil
}

// pickHelpers picks t of the members at random. Taking t neighbours in the list would
// not do: a liar that keeps its blinding from the others lets honest helpers fail.
func pickHelpers(members map[int]int, t int, nonce [32]byte) []int {
	helpers := slices.Sorted(maps.Keys(members))
	mathrand.New(mathrand.NewChaCha8(nonce)).Shuffle(len(helpers), func(i, j int) { helpers[i], helpers[j] = helpers[j], helpers[i] })
	helpers = helpers[:min(t, len(helpers))]
	slices.Sort(helpers)
	return helpers
}
