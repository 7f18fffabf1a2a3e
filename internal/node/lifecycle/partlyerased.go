package lifecycle

import (
	"fmt"
	"strings"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// A PartlyErasedError says that some members have erased keys which this node still has. Those keys are
// neither live nor gone, so the members cannot change. It matches admin.ErrUsage.
//
// No wait ends while a member is lost, so only --now finishes the erasure. But --now overrides every hold,
// and one faulty member can cause this error. So by default, the advice first says to move the objects.
type PartlyErasedError struct {
	Keyset string
	Epoch  uint16   // 0 for the deletion of the keyset
	By     []string // the members that have erased the keys
	Node   string   // this node, since other members show its refusals too
	// Awaited says that this node's own wait for the same erasure runs, and nothing speaks against it.
	Awaited bool
	// IgnoreStores says that this node's own order had that flag, without which Command would skip the epoch.
	IgnoreStores bool

	reshare bool // the members in By could be left out instead
}

// partlyDeleted returns the error for the keyset of a, which the members with these indices have deleted.
func (v View) partlyDeleted(a *Attempt, by []int) *PartlyErasedError {
	return &PartlyErasedError{Keyset: a.Terms.Name, By: v.roster.MemberNames(a.Terms, by), Node: v.roster.KeyName(v.self)}
}

// partlyDestroyed is partlyDeleted for the epoch of a alone.
func (v View) partlyDestroyed(a *Attempt, by []int) *PartlyErasedError {
	e := v.partlyDeleted(a, by)
	e.Epoch = a.Epoch
	e.reshare = a.Terms.Suite == protocol.SuiteTAE3
	return e
}

// Advice is the text that precedes Command. It omits the keyset, so that many keysets can share it.
func (e *PartlyErasedError) Advice() string {
	by := strings.Join(e.By, ", ")
	situation := fmt.Sprintf("epoch %d is destroyed on %s but still live on this node", e.Epoch, by)
	rescue := "first move its objects to the active epoch and check every store"
	keep := "to keep the epoch, reshare without the members that destroyed it"
	if e.Epoch == 0 {
		situation = fmt.Sprintf("it is deleted on %s, but not on this node", by)
		rescue = "to keep its data, first move that to a new keyset and check it"
		keep = "to keep the keyset, reshare without the members that deleted it"
	}
	if e.reshare {
		rescue = keep + "; otherwise, " + rescue
	}

	if e.Awaited {
		return fmt.Sprintf("%s; this node's own wait for that runs without a hold, but cannot end while a member is lost; "+
			"to finish it now, run on %s", situation, e.Node)
	}
	return fmt.Sprintf("%s; %s, as %s shows; only when no object needs these keys, since --now overrides every hold, run on %s",
		situation, rescue, partlyErasedGuide, e.Node)
}

const partlyErasedGuide = "docs/incidents.md#if-an-erasure-is-unfinished"

// Command returns the command that erases the keys on this node, without its --dir.
func (e *PartlyErasedError) Command() string {
	if e.Epoch == 0 {
		return fmt.Sprintf("tae-node keyset delete %s --now", e.Keyset)
	}
	command := fmt.Sprintf("tae-node keyset destroy %s --epoch %d --now", e.Keyset, e.Epoch)
	if e.IgnoreStores {
		command += " " + admin.IgnoreStoresFlag
	}
	return command
}

func (e *PartlyErasedError) Error() string { return e.Advice() + ": `" + e.Command() + "`" }

func (e *PartlyErasedError) Unwrap() error { return admin.ErrUsage }
