package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/node/access/rules"
	"github.com/tae/tae/internal/node/peer"
)

// startWait bounds how long a node that starts from its own directory waits for the others, as it
// does for their epochs.
const startWait = 3 * time.Second

// Run follows the other members' versions until ctx ends.
//
// Rule FETCH.
func (k *Keeper) Run(ctx context.Context, t peer.Transport) {
	if k.cfg.Required == 0 {
		return
	}
	var group sync.WaitGroup
	defer group.Wait()
	begun := time.Now()
	deadline := time.AfterFunc(startWait, k.Wake)
	defer deadline.Stop()
	member := false
	for ctx.Err() == nil {
		k.watchPeers(ctx, t, &group)
		wasMember := member
		member = len(k.cfg.Keysets()) > 0
		if member && !wasMember { // it serves no client until it has heard from the others
			k.peers.announce()
		}
		responses := k.peers.latest()
		waited := time.Since(begun) >= startWait
		k.step(ctx, t, responses)
		k.endStart(responses, waited)
		sleep(ctx, askEvery, k.wake)
	}
}

// step takes the best version that the responses allow and whose file can be had.
func (k *Keeper) step(ctx context.Context, t peer.Transport, responses map[rules.Key]response) {
	w, candidates := k.choose(responses)
	for _, candidate := range candidates {
		d := Document{Signed: candidate}
		if candidate.HasFile() {
			text, err := k.fetch(ctx, t, w, candidate.Version)
			if err != nil {
				k.cfg.Logger.Warn("cannot fetch an approved access file; retrying", zap.Uint64("serial", candidate.Serial), zap.Error(err))
				continue
			}
			if d, err = parseApproved(candidate, text); err != nil {
				k.refuse(candidate.Version, err)
				continue
			}
		}
		k.take(d, responses)
		return
	}
}

// parseApproved refuses a whole file with an unknown field, which might be a restriction.
func parseApproved(v rules.Signed, text string) (Document, error) {
	d, err := ParseDocument(fmt.Sprint("version ", v.Serial), text, v.Approvals)
	if err == nil && d.Version != v.Version {
		err = errors.New("the file has another serial than its signatures")
	}
	d.Signed = v
	return d, err
}

// choose brings the state up to date with the node's keysets and its disk, and returns the versions
// that the node may take.
func (k *Keeper) choose(responses map[rules.Key]response) (rules.View, []rules.Signed) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.unsaved != nil {
		k.save()
	}
	w, candidates, spare := k.candidates(responses)
	if spare && !k.state.Unconfirmed { // it will join a keyset, whose members decide then
		next := k.state
		next.Unconfirmed = true
		k.change(next)
	}
	return w, candidates
}

// candidates also reports whether the node has no keyset. Callers hold mu.
func (k *Keeper) candidates(responses map[rules.Key]response) (w rules.View, candidates []rules.Signed, spare bool) {
	keysets := k.cfg.Keysets()
	w, spare = k.view(keysets, responses), len(keysets) == 0
	if spare {
		candidates = w.Newer()
	} else {
		candidates = w.Candidates(k.state.Unconfirmed)
	}
	return w, slices.DeleteFunc(candidates, func(c rules.Signed) bool { return k.refused[c.Version] }), spare
}

// take puts a version in force, unless the node's state, keysets or blocks have changed against it
// while its file was fetched.
func (k *Keeper) take(d Document, responses map[rules.Key]response) {
	k.mu.Lock()
	defer k.mu.Unlock()
	w, candidates, spare := k.candidates(responses)
	if !slices.ContainsFunc(candidates, func(c rules.Signed) bool { return c.Version == d.Version }) {
		return
	}
	next := State{InForce: d, Unconfirmed: spare, Provisional: spare}
	if k.state.Waiting.Serial > d.Serial {
		next.Waiting = k.state.Waiting
	}
	before := k.state
	isNew := d.Version != before.InForce.Version
	if isNew {
		k.record(w, d)
		clear(k.refused)
	}
	k.change(next)
	if isNew {
		clients := before.InForce.Parsed
		if clients == nil {
			clients = k.cfg.OwnClients()
		}
		k.remember(k.history.after(clients, d, before.Waiting.Version))
	}
	k.Wake() // a node that has just been confirmed may know of a later version
}

// record logs a version that is about to apply. A failure does not stop it, since it may revoke a
// key. What clients then decrypt is logged or refused by itself.
func (k *Keeper) record(w rules.View, d Document) {
	detail := fmt.Sprintf("%s; signed by %s; in force on %s", describe(d.Version), k.listNames(signers(d.Signed)), k.listNames(w.Holders(d.Version)))
	k.cfg.Logger.Info("new version of the access file", zap.String("version", detail))
	if err := k.cfg.Audit("access-version", "", 0, detail); err != nil {
		k.cfg.Logger.Error("the new version of the access file is in force, but not in the audit log", zap.Error(err))
	}
}

func describe(v rules.Version) string {
	if !v.HasFile() {
		return "none"
	}
	return fmt.Sprintf("serial %d, hash %x, %d approvals", v.Serial, v.File, v.Approvals)
}

func signers(v rules.Signed) (keys []rules.Key) {
	for _, s := range v.Signatures {
		keys = append(keys, s.Signer)
	}
	return keys
}

func (k *Keeper) names(keys []rules.Key) (names []string) {
	for _, key := range keys {
		names = append(names, k.cfg.Roster.KeyName(key))
	}
	slices.Sort(names)
	return names
}

func (k *Keeper) listNames(keys []rules.Key) string {
	if len(keys) == 0 {
		return "no other member"
	}
	return strings.Join(k.names(keys), ", ")
}

func (k *Keeper) refuse(v rules.Version, why error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.cfg.Logger.Error("an approved access file is not in force, since this program cannot read it; upgrade the node", zap.Error(why))
	k.refused[v] = true
	k.publish()
}

// endStart lets a node serve that has started from its own directory, once it has acted on the
// reports of all voters or has waited for them.
func (k *Keeper) endStart(responses map[rules.Key]response, waited bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.starting() {
		return
	}
	w := k.view(k.cfg.Keysets(), responses)
	silent := func(voter rules.Key) bool {
		_, responded := w.Reports[voter]
		return voter != w.Self && !responded
	}
	if waited || !slices.ContainsFunc(w.Voters, silent) {
		close(k.started)
		k.publish()
	}
}
