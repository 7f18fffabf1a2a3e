package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/protocol"
)

// AlsoDecrypting returns a handle that encrypts as k does, and decrypts the objects of k and of
// the named keysets, for the time in which data moves between them (docs/moving.md). An object's
// header selects its keyset. The names replace those of an earlier call, and affect no other handle.
//
// Rewrap keeps each object in its own keyset. Rotate, IssueTokens, Info and Name concern k alone.
//
// A named keyset is looked up only when an object is of none that the client knows. So one that
// is unused, forbidden or deleted fails no call for the objects of another.
//
// Whoever may encrypt under a named keyset, or holds t of its shares, can make objects that the
// handle accepts. Remove the name once its objects have moved.
func (k *Keyset) AlsoDecrypting(names ...string) *Keyset {
	others := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == k.name })
	wider := *k
	wider.also = &others
	return &wider
}

// alsoNames returns the other keysets that k decrypts under.
func (k *Keyset) alsoNames() []string {
	if k.also == nil {
		return nil
	}
	return *k.also
}

// only returns the handle for one of the keysets that k decrypts under.
func (k *Keyset) only(name string) *Keyset {
	if name == k.name && len(k.alsoNames()) == 0 {
		return k
	}
	single := *k
	single.name, single.also = name, nil
	return &single
}

// knownName returns the name of the handle's keyset with this ID, or "". It asks no node.
func (k *Keyset) knownName(id protocol.KeysetID) string {
	matches := func(name string) bool {
		cert := k.c.view.Certs.Known(name)
		return cert != nil && cert.Keyset == id
	}
	if matches(k.name) {
		return k.name
	}
	if i := slices.IndexFunc(k.alsoNames(), matches); i >= 0 {
		return k.alsoNames()[i]
	}
	return ""
}

// lookUp fetches certificates of the handle's keysets until all the IDs are known. An error
// concerns only those that remain unknown, and says why they may yet be of a listed keyset.
func (k *Keyset) lookUp(ctx context.Context, ids ...protocol.KeysetID) error {
	missing := func() bool {
		return slices.ContainsFunc(ids, func(id protocol.KeysetID) bool { return k.knownName(id) == "" })
	}
	if !missing() {
		return nil
	}
	ctx, cancel, err := k.c.bound(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	_, failure := k.c.view.Certificate(ctx, k.name)
	if !missing() {
		return nil
	}
	// The lookup of a deleted keyset waits for every node, so it must delay neither the other
	// lookups nor, for too long, the other objects of a batch.
	deadline, _ := ctx.Deadline()
	ctx, stop := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer stop()
	outcomes := make(chan error, len(k.alsoNames()))
	for _, name := range k.alsoNames() {
		go func() {
			_, err := k.c.view.Certificate(ctx, name)
			if err != nil {
				err = fmt.Errorf("the object may belong to keyset %s: %w", name, err)
			}
			outcomes <- err
		}()
	}
	for range k.alsoNames() {
		err := <-outcomes
		if !missing() {
			return nil
		}
		if failure == nil && !errors.Is(err, ErrUnknownKeyset) {
			failure = err
		}
	}
	return failure
}

// holderOf returns the handle for the keyset with this ID. For an ID that is not listed it is
// that of k's own keyset, which refuses the object in the usual way.
func (k *Keyset) holderOf(ctx context.Context, id protocol.KeysetID) (*Keyset, error) {
	if len(k.alsoNames()) == 0 || id == (protocol.KeysetID{}) {
		return k.only(k.name), nil
	}
	err := k.lookUp(ctx, id)
	return k.holderAfter(id, err)
}

// holderAfter is holderOf, given the result of lookUp.
func (k *Keyset) holderAfter(id protocol.KeysetID, lookupErr error) (*Keyset, error) {
	if name := k.knownName(id); name != "" {
		return k.only(name), nil
	}
	if lookupErr != nil && id != (protocol.KeysetID{}) {
		return nil, lookupErr
	}
	return k.only(k.name), nil
}

// keysetOf returns the ID in an object's header, or zero for other data.
func keysetOf(object []byte) protocol.KeysetID {
	if format.Identify(object) != format.Object {
		return protocol.KeysetID{}
	}
	return format.ObjectOrigin(object).Keyset
}

// byKeyset calls run for the objects of each keyset, and returns the results in the order of the
// items. The error of one call is that of the batch only if all items were in that call.
func (k *Keyset) byKeyset(ctx context.Context, items []Item, run func(*Keyset, context.Context, []Item) ([]Result, error)) ([]Result, error) {
	if len(k.alsoNames()) == 0 || len(items) == 0 {
		return run(k.only(k.name), ctx, items)
	}
	positions := map[protocol.KeysetID][]int{}
	var ids []protocol.KeysetID
	for i, item := range items {
		id := keysetOf(item.Data)
		if positions[id] == nil && id != (protocol.KeysetID{}) {
			ids = append(ids, id)
		}
		positions[id] = append(positions[id], i)
	}
	lookupErr := k.lookUp(ctx, ids...)
	results, parts := make([]Result, len(items)), map[string][]int{}
	for id, at := range positions {
		holder, err := k.holderAfter(id, lookupErr)
		if err == nil {
			parts[holder.name] = append(parts[holder.name], at...)
		} else if len(at) == len(items) {
			return nil, err
		} else {
			failAt(results, at, err)
		}
	}
	for name, at := range parts {
		if len(at) == len(items) {
			return run(k.only(name), ctx, items)
		}
		part := make([]Item, len(at))
		for j, i := range at {
			part[j] = items[i]
		}
		partResults, err := run(k.only(name), ctx, part)
		if err != nil {
			failAt(results, at, err)
		}
		for j, result := range partResults {
			results[at[j]] = result
		}
	}
	return results, nil
}

func failAt(results []Result, at []int, err error) {
	for _, i := range at {
		results[i].Err = err
	}
}
