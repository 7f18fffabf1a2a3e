package agent

import (
	"errors"
	"slices"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/vaultapi"
	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/protocol"
)

// Applications take "encryption key not found" for an erased tenant, and skip its rows. The client's
// ErrUnknownKeyset is also about values and about other keysets, so the kind of an error does not decide
// its words. They are chosen here, where it is known what the error is about.

// A wordedError is an error whose response begins with Vault's words for it. Its status and its text stay.
type wordedError struct {
	error
	words string
}

func (e wordedError) Unwrap() error { return e.error }

// wordsOf returns "" for an error that has been given no words.
func wordsOf(err error) string {
	worded, _ := errors.AsType[wordedError](err)
	return worded.words
}

func isMissingKey(err error) bool { return wordsOf(err) == vaultapi.KeyNotFound }

// aboutKey words an error that concerns the key in the request's path, and no value. err may be nil.
func aboutKey(err error) error {
	if err == nil || isMissingKey(err) {
		return err
	}
	kind := kindOf(err)
	if errors.Is(kind, client.ErrUnknownKeyset) || errors.Is(kind, protocol.ErrName) {
		return wordedError{err, vaultapi.KeyNotFound}
	}
	return err
}

// mayHideDeletion reports whether a request under a deleted key can fail in this way. The client keeps the
// certificate, and refuses a value that does not fit it without asking the nodes.
func mayHideDeletion(err error) bool {
	kind := kindOf(err)
	misfit := errors.Is(kind, client.ErrUnknownKeyset) || errors.Is(kind, client.ErrEpoch)
	return !isMissingKey(err) && (misfit || wordsOf(err) == vaultapi.NotAuthentic)
}

// aboutValue words the error of an object that was to be decrypted or rewrapped, after explain.
// own is the keyset that encrypts for that key.
func (e *explainer) aboutValue(v verb, object []byte, own *client.KeysetInfo, err error) error {
	if err == nil || wordsOf(err) != "" {
		return err
	}
	kind := kindOf(err)
	switch {
	case errors.Is(kind, client.ErrUnknownKeyset) && inKeyset(object, own):
		return aboutKey(err)
	case errors.Is(kind, client.ErrUnknownKeyset):
		return wordedError{err, vaultapi.NotAuthentic}
	case errors.Is(kind, client.ErrEpoch):
		// The refusal is needed too, since the state may be from before the epoch was closed.
		refused := v == decrypting && isRefusedAsClosed(err)
		if refused || slices.Contains(e.state(e.keysetOf(object)).Closed, int(format.ObjectOrigin(object).Epoch)) {
			return wordedError{err, vaultapi.TooOld}
		}
	}
	return err
}

func isRefusedAsClosed(err error) bool {
	q, ok := errors.AsType[*client.QuorumError](err)
	if !ok {
		return false
	}
	closed := 0
	for _, n := range q.Nodes {
		if r, ok := errors.AsType[*protocol.Refusal](n.Err); ok && r.Code == protocol.CodeEpochRetired {
			closed++
		}
	}
	return closed >= serving.Decisive(len(q.Nodes), q.Need)
}
