package devcluster

import (
	"fmt"
	"io"
	"sync"
)

// A note says what --like-vault has done, and why production would refuse it.
type note string

const (
	noteEnabled      note = "the engine was enabled; in production, that gets an error, since the agent's engine is always enabled"
	noteOtherPath    note = "the engine has a path other than that of --mount; in production, an agent serves only that one path"
	noteDisabled     note = "the engine was disabled; in production, it cannot be"
	noteCreated      note = "the key was created; in production, this needs the operators, or the right create"
	noteCreatedByUse note = "an encryption created the key; in production, this needs the right create, and the agent's --create-on-encrypt"
	noteNameReused   note = "the name of a deleted key was used again; in production, it never can be"
	noteName         note = "no keyset can have this name; in production, it needs the agent's --key-keysets"
	noteRSA          note = "the key has an RSA type, but is an ordinary keyset; in production too, it has no public key, and cannot sign"
	noteRotated      note = "the key was rotated; in production, this needs the operators"
	noteConfigured   note = "the key's settings were changed; in production, that is refused"
	noteDeleted      note = "the key was deleted; in production, this needs the operators"
)

// notes logs each note once, since a suite repeats the same steps in every test. Safe for concurrent use.
type notes struct {
	log    io.Writer
	logged sync.Map // of note
}

// add logs the notes that are new. subject is the path of an engine or a key.
func (n *notes) add(subject string, list ...note) {
	for _, each := range list {
		if _, logged := n.logged.LoadOrStore(each, true); !logged {
			fmt.Fprintf(n.log, "%s: %s (logged once)\n", subject, each)
		}
	}
}
