package keysets

import (
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// gossip tracks which members hold which certificates, and which have to be shown to
// whom. Manager.mu guards it.
type gossip struct {
	table  *table
	roster peer.Roster

	holders  map[protocol.KeysetID]protocol.Holders // see mayTake
	heldBy   map[[32]byte]dprf.Set                  // by certificate, see heldByOthers
	shows    []show                                 // see show
	nextShow time.Time
}

func newGossip(cfg Config, tb *table) *gossip {
	return &gossip{
		table: tb, roster: cfg.Roster,
		holders: map[protocol.KeysetID]protocol.Holders{}, heldBy: map[[32]byte]dprf.Set{},
	}
}

// A show is a message that shows a certificate to a member and asks for a newer one.
type show struct {
	peer int
	cert *protocol.Certificate
	// ask is set if the member has the certificate too. It is then not sent, and the
	// member is only asked who has destroyed the epoch.
	ask bool
	// relay is set if this node passes the certificate on without holding it.
	relay bool
	// settled is set, together with the certificate's digest, if showUnsettled may leave it out.
	settled bool
	digest  [32]byte
}

// showEvery is how often members compare certificates, except those of first epochs. So
// members learn of certificates that they have missed: one that was out of reach when it
// was left out, or one that gave up an epoch that others completed. They also ask who has
// destroyed the epochs whose keys they hold, which a member that was restored from a
// backup may not know.
const showEvery = 30 * time.Second

// announce prepares to show the certificate to the members of old that it leaves out.
func (g *gossip) announce(old *protocol.Terms, cert *protocol.Certificate) {
	for _, peer := range g.roster.Peers(old) {
		if g.roster.Position(&cert.Terms, peer) == 0 {
			g.shows = append(g.shows, show{peer: peer, cert: cert})
		}
	}
}

// showToMembers prepares to show a certificate that this node holds to its members.
func (g *gossip) showToMembers(cert *protocol.Certificate) {
	for _, peer := range g.roster.Peers(&cert.Terms) {
		g.shows = append(g.shows, show{peer: peer, cert: cert})
	}
}

// relay prepares to show a certificate that this node does not hold to its members.
func (g *gossip) relay(cert *protocol.Certificate) {
	for _, peer := range g.roster.Peers(&cert.Terms) {
		g.shows = append(g.shows, show{peer: peer, cert: cert, relay: true})
	}
}

// showsCertificate reports whether this node regularly shows an attempt's certificate to its members.
func (g *gossip) showsCertificate(id keygen.ID, c *ceremony) bool {
	switch c.attempt.Phase() {
	case keygen.Complete, keygen.AwaitKeys:
		// Also for older epochs. Other members may have certified such an epoch, given it
		// up, and followed a newer one before they learned that it is complete.
		return true
	case keygen.Left:
		return c == g.table.newest(id.Keyset)
	default:
		return false
	}
}

// dueShows returns the messages that were prepared since the last call.
func (g *gossip) dueShows() []show {
	due := g.shows
	g.shows = nil
	return due
}

// regularShows returns those that are sent every showEvery, by member, if it is time for them.
func (g *gossip) regularShows() map[int][]show {
	now := time.Now()
	if now.Before(g.nextShow) {
		return nil
	}
	due := map[int][]show{}
	g.nextShow = now.Add(showEvery)
	for id, c := range g.table.attempts {
		// A future member that has certified an attempt which the others gave up asks the
		// old members how it ended.
		if base := c.attempt.Base(); c.attempt.GivenUp() && c.attempt.Holds() && g.table.newest(id.Keyset) == nil {
			for _, peer := range g.roster.Peers(&base.Terms) {
				due[peer] = append(due[peer], show{peer: peer, cert: base})
			}
		}
		if !g.showsCertificate(id, c) {
			continue
		}
		// The certificate of a first tae1 epoch can be large, and no other one can have
		// replaced it unnoticed. So it is not sent.
		ask := c.attempt.Terms().Suite != protocol.SuiteTAE3 && id.Epoch == 1 && c.attempt.Terms().Version == 1
		for _, peer := range g.roster.Peers(c.attempt.Terms()) {
			due[peer] = append(due[peer], show{peer: peer, cert: c.attempt.Certificate(), ask: ask, settled: c.settled(), digest: c.certDigest()})
		}
	}
	return due
}
