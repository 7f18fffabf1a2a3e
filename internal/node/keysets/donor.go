package keysets

import (
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A donor holds this node's part in the repairs of other members: its operator's consent
// and the seeds of its blindings. Manager.mu guards it.
type donor struct {
	roster     peer.Roster
	autoAccept bool

	helps      map[helpKey]help       // other members that have lost keys
	repairRuns map[[32]byte]repairing // repairs in which this node helps, by session
	runsBegun  uint64
}

func newDonor(cfg Config) *donor {
	return &donor{
		roster: cfg.Roster, autoAccept: cfg.AutoAccept,
		helps: map[helpKey]help{}, repairRuns: map[[32]byte]repairing{},
	}
}

// helpFor is how long an operator's consent to help is valid, and how long a request for
// help is remembered.
const helpFor = time.Hour

// maxRuns bounds the runs of one member whose blindings are remembered. They are counted
// for each member: otherwise one that begins runs without end could make its helpers
// forget those of another.
const maxRuns = 4

// helpKey identifies a member that asks for its lost keys.
type helpKey struct {
	keyset protocol.KeysetID
	member [32]byte
}

// help is the state of such a request.
type help struct {
	asked   time.Time
	allowed time.Time // until when the operator has agreed
}

// repairing is a run of a repair in which this node helps.
type repairing struct {
	member helpKey
	seed   secret.Bytes
	begun  uint64 // number of runs that began before
}

// mayHelp returns nil if the operator or the configuration agrees to help.
func (d *donor) mayHelp(t *protocol.Terms, index int) error {
	if d.autoAccept {
		return nil
	}
	key := helpKey{t.Keyset, t.Members[index-1]}
	h := d.helps[key]
	if time.Now().Before(h.allowed) {
		return nil
	}
	h.asked = time.Now()
	d.helps[key] = h
	return admin.AwaitsApproval(t.Name, d.roster.MemberName(t, index))
}

// agreeToHelp records that the operator agrees to help the member with this name. It
// returns false if that member has not asked for keys of the keyset.
func (d *donor) agreeToHelp(t *protocol.Terms, asker string) (any bool) {
	for key, h := range d.helps {
		if i := t.Position(key.member); key.keyset == t.Keyset && i > 0 && d.roster.MemberName(t, i) == asker && time.Since(h.asked) < helpFor {
			h.allowed = time.Now().Add(helpFor)
			d.helps[key], any = h, true
		}
	}
	return any
}

// completeReplacement agrees to give the newcomer its keys. The operator has agreed to
// that by accepting the replacement.
func (d *donor) completeReplacement(a *keygen.Attempt) {
	cert := a.Certificate()
	if cert.Replacement == nil || a.Phase() != keygen.Complete {
		return
	}
	now := time.Now()
	d.helps[helpKey{cert.Keyset, cert.Members[cert.Replacement.Index-1]}] = help{asked: now, allowed: now.Add(helpFor)}
}

// asking returns the members that have asked for help and wait for the operator's
// consent.
func (d *donor) asking(t *protocol.Terms) (names []string) {
	for i, member := range t.Members {
		if h, ok := d.helps[helpKey{t.Keyset, member}]; ok && time.Since(h.asked) < helpFor && !time.Now().Before(h.allowed) {
			names = append(names, d.roster.MemberName(t, i+1))
		}
	}
	slices.Sort(names)
	return names
}

// withoutConsent returns the keysets for which asking may name a member.
func (d *donor) withoutConsent() (keysets []protocol.KeysetID) {
	now := time.Now()
	for key, h := range d.helps {
		if !now.Before(h.allowed) && now.Sub(h.asked) < helpFor {
			keysets = append(keysets, key.keyset)
		}
	}
	return keysets
}

// repairSeed returns the seed of this node's blindings in a run. It is only in memory: if
// this node restarts, the other member begins another run. Only the member that lost its
// keys can begin a run. Otherwise another helper could invent runs and use up that
// member's places.
func (d *donor) repairSeed(r *peer.RepairRequest, member helpKey) (secret.Bytes, error) {
	session := r.Session()
	if run, ok := d.repairRuns[session]; ok {
		return secret.Copy(run.seed.Expose()), nil
	}
	if r.Step != peer.RepairBlind {
		return secret.Bytes{}, errors.New("unknown repair session; request the blindings first")
	}
	count, oldest := 0, session
	for s, run := range d.repairRuns {
		if run.member != member {
			continue
		}
		if count++; oldest == session || run.begun < d.repairRuns[oldest].begun {
			oldest = s
		}
	}
	if count >= maxRuns {
		d.repairRuns[oldest].seed.Wipe()
		delete(d.repairRuns, oldest)
	}
	seed := make([]byte, 32)
	_, _ = rand.Read(seed)
	d.runsBegun++
	d.repairRuns[session] = repairing{member, secret.New(seed), d.runsBegun}
	return secret.Copy(seed), nil
}

// forgetRepairs erases the blindings of repairs when shares are erased. Whoever knows what the
// helpers sent could compute an erased share from them.
func (d *donor) forgetRepairs() {
	for session, run := range d.repairRuns {
		run.seed.Wipe()
		delete(d.repairRuns, session)
	}
}
