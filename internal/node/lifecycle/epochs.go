package lifecycle

import (
	"fmt"
	"math"
	"slices"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// An Epoch is a complete attempt whose keys this node holds, with its state (spec 10.7).
type Epoch struct {
	*Attempt
	State  protocol.EpochState // 0 if the epoch is not served
	Reason Reason
}

// Live reports whether the epoch is served.
func (e Epoch) Live() bool { return e.State != 0 }

// A Reason explains the state of an epoch, or an action.
type Reason string

// Why an epoch is served, or is not.
const (
	IsNewest        Reason = "it has the newest certificate"
	HasSuccessor    Reason = "a later epoch is active"
	ClosedHere      Reason = "the operator has closed it"
	NoActiveEpoch   Reason = "only retired epochs are stored"
	OtherGeneration Reason = "its keys are of another generation or version than the active epoch"
	DestroyedByPeer Reason = "t members have destroyed it, or this node had before it was restored"
	Superseded      Reason = "a newer certificate of the same epoch is stored"
)

// Epochs returns every complete attempt whose keys this node holds, ascending. After a crash,
// an epoch can appear in two generations.
func Epochs(v View) (epochs []Epoch) {
	for _, a := range v.Attempts {
		if a.Phase == keygen.Complete {
			epochs = append(epochs, v.Epoch(a))
		}
	}
	return epochs
}

// held is Epochs with one entry for each number: that of the active epoch's generation, or
// else the earliest, since a later file may be of a reshare that the node has not switched to.
func held(v View) (epochs []Epoch) {
	for _, e := range Epochs(v) {
		switch last := len(epochs) - 1; {
		case last < 0 || epochs[last].Epoch != e.Epoch:
			epochs = append(epochs, e)
		case e.Reason != OtherGeneration && e.Reason != NoActiveEpoch:
			epochs[last] = e
		}
	}
	return epochs
}

// Epoch returns the state of a complete attempt. Destroy statements of other members end the
// service of an epoch, so that a restored backup does not bring it back. They erase nothing.
func (v View) Epoch(a *Attempt) Epoch {
	switch {
	case v.Newest == nil:
		return Epoch{a, 0, NoActiveEpoch}
	case !sameGeneration(a.Cert, v.Newest.Cert):
		return Epoch{a, 0, OtherGeneration}
	case a.DestroyedFor(a.Terms.Position(v.self)):
		return Epoch{a, 0, DestroyedByPeer}
	case a == v.Newest:
		return Epoch{a, protocol.EpochActive, IsNewest}
	case a.Epoch >= v.Newest.Epoch:
		return Epoch{a, 0, Superseded}
	case a.Closed:
		return Epoch{a, protocol.EpochClosed, ClosedHere}
	}
	return Epoch{a, protocol.EpochRetired, HasSuccessor}
}

// sameGeneration reports whether cert belongs to the same sharing (tae3) or membership (tae1)
// as the active certificate. Two reshares of one base have the same version.
func sameGeneration(cert, active *protocol.Certificate) bool {
	made := AttemptOf(cert)
	rival := active.Suite == protocol.SuiteTAE3 && made.Epoch == active.Epoch && made.Attempt != active.Attempt
	return cert.Version == active.Version && !rival
}

// Target returns the attempt that closing or destroying an epoch applies to: a retired or
// destroyed epoch, or an aborted attempt with shares. The keyset must have an active epoch.
func Target(v View, epoch uint16) (*Attempt, error) {
	t := v.Newest.Terms
	if epoch == t.Epoch {
		remedy := "`tae-node keyset rotate " + t.Name + "` must create a successor first"
		switch epoch {
		case math.MaxUint16:
			remedy = "it has no successor, so re-encrypt its objects under a new keyset"
		case t.LastEpoch():
			remedy = "`tae-node keyset rotate " + t.Name + " --new-era` must create a successor first"
		}
		return nil, fmt.Errorf("%w: epoch %d is the active one; %s", admin.ErrUsage, epoch, remedy)
	}
	for _, e := range held(v) {
		if e.Epoch == epoch {
			return e.Attempt, nil
		}
	}
	for _, a := range v.Attempts {
		if a.Epoch == epoch && (a.Phase == keygen.Destroyed || a.AbortedWithShares()) {
			return a, nil
		}
	}
	return nil, fmt.Errorf("%w: this node holds no epoch %d of keyset %s", admin.ErrUnknownKeyset, epoch, t.Name)
}

// Retired returns the epochs before the active one whose keys this node holds, served or not.
func Retired(v View) map[uint16]*Attempt {
	retired, last := map[uint16]*Attempt{}, v.NewestOrTombstone()
	for _, e := range held(v) {
		if last != nil && e.Epoch < last.Epoch {
			retired[e.Epoch] = e.Attempt
		}
	}
	return retired
}

// PossiblyActive returns, ascending, the active epoch and those that an unfinished attempt or a damaged file may make active here.
func (v View) PossiblyActive() (epochs []uint16) {
	for _, a := range v.Attempts {
		ended := a.Phase == keygen.Destroyed || a.Phase == keygen.Left || a.Over()
		if !ended {
			epochs = append(epochs, a.Epoch)
		}
	}
	for _, id := range v.Damaged {
		epochs = append(epochs, id.Epoch)
	}

	slices.Sort(epochs)
	retired := func(epoch uint16) bool { return v.Newest != nil && epoch < v.Newest.Epoch }
	return slices.DeleteFunc(slices.Compact(epochs), retired)
}

// Erased returns the epochs that this node has destroyed, and those that all members have.
func Erased(v View) (here, everywhere []uint16) {
	retired := Retired(v)
	for _, a := range v.Attempts {
		if a.Phase != keygen.Destroyed {
			continue
		}
		here = append(here, a.Epoch)
		held := retired[a.Epoch] != nil || (v.Newest != nil && a.Epoch == v.Newest.Epoch) // under another attempt
		if !a.Running() && !held {
			everywhere = append(everywhere, a.Epoch)
		}
	}
	return here, everywhere
}

// DestroyedEpochs returns the epochs that t members have destroyed, ascending.
func (v View) DestroyedEpochs() (epochs []uint16) {
	for _, a := range v.Attempts {
		if a.Cert != nil && a.DestroyedByThreshold() {
			epochs = append(epochs, a.Epoch)
		}
	}
	return slices.Compact(epochs)
}

// Revives reports whether cert is a reshare of a retired epoch that this node has destroyed.
func (v View) Revives(cert *protocol.Certificate) bool {
	return cert.BornRetired() && slices.ContainsFunc(v.Attempts, func(a *Attempt) bool { return a.Epoch == cert.Epoch && a.Phase == keygen.Destroyed })
}

// NeedsRepair reports whether this node should hold the keys of a certificate and does not.
func NeedsRepair(v View, cert *protocol.Certificate) bool {
	return !v.Revives(cert) && !slices.ContainsFunc(v.Attempts, func(a *Attempt) bool {
		stored := a.Cert != nil && a.Phase != keygen.AwaitKeys && !a.Aborted // or replaced, or destroyed
		return a.Epoch == cert.Epoch && stored && !cert.Newer(a.Cert)
	})
}
