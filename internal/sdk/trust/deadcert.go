package trust

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tae/tae/internal/sdk/quorum"
	"github.com/tae/tae/protocol"
)

// A certificate may be complete for one liar alone, while all others gave the epoch or the
// generation up and had its keys erased. Such a certificate is dead, and looks like any
// other. A client that took it goes back to the one before it (docs/spec.md section 5).

// lacking asks all members, and returns how many say that they do not hold a certificate. An
// operation's refusals do not tell: some nodes are not asked, and a rotation may be refused
// because of the epoch that its objects leave.
func (v *View) lacking(ctx context.Context, cert *protocol.Certificate) int {
	return v.showingNone(ctx, cert, func(shown *protocol.Certificate) bool { return shown.Keyset == cert.Keyset && !cert.Newer(shown) })
}

// showingNone asks all members of cert, and returns how many show no certificate for which suffices holds.
func (v *View) showingNone(ctx context.Context, cert *protocol.Certificate, suffices func(shown *protocol.Certificate) bool) (count int) {
	ctx, cancel := context.WithTimeout(ctx, 2*quorum.Grace)
	defer cancel()
	holders := 0
	answers := v.sender.AskAll(ctx, v.Places(cert), protocol.KeysetsRequest(cert.Name, 0), cert.T, func(_ int, answer []byte) (bool, error) {
		certs, err := protocol.ParseKeysetsAnswer(answer)
		if err == nil && !slices.ContainsFunc(certs, suffices) {
			err = errOlder
		}
		if err == nil {
			holders++
		}
		return holders >= cert.T, err
	})
	for _, a := range answers {
		var r *protocol.Refusal
		if errors.Is(a.Err, errOlder) || errors.As(a.Err, &r) && r.Code == protocol.CodeUnknownKeyset {
			count++
		}
	}
	return count
}

var errOlder = fmt.Errorf("%w: an older certificate", protocol.ErrAnswer)

// maxDead bounds the number of dead certificates that a client remembers.
const maxDead = 64

// unserved reports whether the client follows this certificate, and no quorum has served it an
// operation under it.
func (c *Cache) unserved(cert *protocol.Certificate) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.keysets[cert.Name]
	return k != nil && k.newest == cert && !k.served
}

// giveUp marks the certificate that the client follows as dead if so many members lack it that
// no quorum can serve it, and none ever did. The members must have been shown it before: who has
// its keys, and only missed the certificate, takes it then. At least t members must lack it,
// since t-1 liars could otherwise lead a client away from what is alive. It reports whether it
// did so.
func (c *Cache) giveUp(cert *protocol.Certificate, lacking int) bool {
	if lacking < cert.T || cert.N-lacking >= cert.T {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.keysets[cert.Name]
	if k == nil || k.newest != cert || k.served {
		return false
	}
	c.markDead(cert)
	// Without one to return to, the next certificate that nodes show replaces it; see follow.
	if k.before != nil {
		_ = c.setNewest(k.before)
	}
	return true
}

// markDead makes the client ignore a certificate until t members show it. The caller holds mu.
func (c *Cache) markDead(cert *protocol.Certificate) {
	if len(c.dead) >= maxDead {
		clear(c.dead)
	}
	c.dead[cert.Digest()] = map[int]bool{}
}

// Reconsider forgets which certificates are dead. A rotation must not take an epoch for the
// active one while there may be a newer one, or objects would be lost with the older keys.
func (c *Cache) Reconsider() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.dead)
}

// revived reports whether a certificate is not dead, or t members have shown it since it was
// given up: one of them is honest, and holds its keys. place is the node that shows it now,
// or 0. The caller holds mu.
func (c *Cache) revived(cert *protocol.Certificate, place int) bool {
	if len(c.dead) == 0 {
		return true
	}
	shown, dead := c.dead[cert.Digest()]
	if dead && place > 0 && cert.Position(c.roster.Load().members[place-1].Key) > 0 {
		shown[place] = true
	}
	return !dead || len(shown) >= cert.T
}
