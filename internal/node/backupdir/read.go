package backupdir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

const maxFile = 64 << 20

// A Copy is a backup directory as an operator with a backup key reads it.
type Copy struct {
	Node    *NodeFile
	Keysets []*Keyset // by name
	// Progress is called by Verify, Install and EachArchived before each keyset.
	Progress func(done, total int)
	// KeepCode makes Install keep the backup's code valid, while the node has the backup's recipients.
	KeepCode bool

	fsys     fs.FS
	keys     []age.Identity
	manifest manifest // empty without a valid one
}

// A Keyset is what a Copy has of one keyset.
type Keyset struct {
	ID   protocol.KeysetID
	List *List // nil if Err is set
	Err  error
	// Unlisted are epoch files later than all that the list names, which is therefore outdated.
	Unlisted []keygen.ID

	files []keygen.ID
	// forgotten are earlier epochs that neither the list nor a deletion names: the list is of a
	// machine that was rolled back, and its shipped copy has kept them.
	forgotten []keygen.ID
}

// Name returns the keyset's name, or its ID if the list is unreadable.
func (k *Keyset) Name() string {
	if k.List == nil {
		return k.ID.String()
	}
	return k.List.Name
}

// Attempt returns the attempt that a listed epoch names.
func (k *Keyset) Attempt(e ListedEpoch) keygen.ID {
	return keygen.ID{Keyset: k.ID, Epoch: e.Epoch, Attempt: e.Attempt}
}

// Held returns one attempt of each live or archived epoch, ascending.
func (k *Keyset) Held() (held []keygen.ID) {
	if k.List != nil {
		for _, e := range k.List.Epochs {
			held = append(held, k.Attempt(e))
		}
	}
	held = append(held, k.forgotten...)
	slices.SortFunc(held, func(a, b keygen.ID) int { return cmp.Compare(a.Epoch, b.Epoch) })
	return held
}

// latestFile returns the highest attempt of an epoch that has a file, or zero.
func (k *Keyset) latestFile(epoch uint16) (found keygen.ID) {
	for _, id := range k.files {
		if id.Epoch == epoch && id.Attempt > found.Attempt {
			found = id
		}
	}
	return found
}

// Problem returns why the list cannot be trusted to be complete, or nil.
func (k *Keyset) Problem() error {
	if k.Err == nil && len(k.Unlisted) > 0 {
		return fmt.Errorf("%s: %w: it is older than %s; copy the directory again", listName(k.ID), ErrInvalid, epochName(k.Unlisted[0]))
	}
	return k.Err
}

// Open reads the node file and the lists. If node is nil, it trusts the key that the node file
// names. The caller must Close the result.
func Open(fsys fs.FS, keys []age.Identity, node *config.PublicKey) (*Copy, error) {
	entries, err := fs.ReadDir(fsys, ".")
	if err != nil {
		return nil, err
	}
	c, keysets := &Copy{Progress: func(int, int) {}, fsys: fsys, keys: keys}, map[protocol.KeysetID]*Keyset{}
	add := func(id keygen.ID) {
		if keysets[id.Keyset] == nil {
			keysets[id.Keyset] = &Keyset{ID: id.Keyset}
		}
		if id.Epoch > 0 {
			keysets[id.Keyset].files = append(keysets[id.Keyset].files, id)
		}
	}
	var nodeFiles []string
	for _, entry := range entries {
		if id, ok := parseName(entry.Name()); ok {
			add(id)
		} else if isNodeName(entry.Name()) {
			nodeFiles = append(nodeFiles, entry.Name())
		}
	}
	if len(nodeFiles) != 1 {
		return nil, fmt.Errorf("%w: found %d files named %s*%s; give a copy of one node's backup directory", ErrInvalid, len(nodeFiles), nodePrefix, suffix)
	}
	if err := c.readNodeFile(nodeFiles[0], node); err != nil {
		return nil, err
	}
	if text, err := c.readEncrypted(manifestFile); err == nil {
		c.manifest, _ = parseManifest(text) // a restore needs none
	}
	for keyset := range c.Node.Lists {
		if id, ok := parseName(keyset + "-list" + suffix); ok {
			add(id)
		}
	}
	for _, k := range keysets {
		k.Err = c.read(listName(k.ID), func(plain secret.Bytes) error { return c.takeList(k, plain) })
	}
	c.Keysets = slices.SortedFunc(maps.Values(keysets), func(a, b *Keyset) int {
		return strings.Compare(a.Name()+" "+a.ID.String(), b.Name()+" "+b.ID.String())
	})
	return c, nil
}

// Close wipes the node's identity key.
func (c *Copy) Close() { c.Node.Seed.Wipe() }

func (c *Copy) readNodeFile(name string, want *config.PublicKey) error {
	return c.read(name, func(plain secret.Bytes) (err error) {
		if c.Node, err = parseNodeFile(plain); err != nil || want == nil {
			return err
		}
		if err = (signed{signer: c.Node.Key}).by(*want); err != nil {
			c.Close()
		}
		return err
	})
}

func (c *Copy) takeList(k *Keyset, plain secret.Bytes) error {
	l, err := parseList(plain, c.Node.Key)
	switch {
	case err != nil:
		return err
	case l.ID != k.ID.String():
		return fmt.Errorf("%w: it is the list of another keyset", ErrInvalid)
	case l.Sequence < c.Node.Lists[l.ID]:
		return fmt.Errorf("%w: this list of keyset %s is older than the node file allows; copy the directory again", ErrInvalid, l.Name)
	}
	// A machine that was rolled back still lists what it had purged, and shipping leaves that out.
	l.Epochs = slices.DeleteFunc(l.Epochs, func(e ListedEpoch) bool {
		return e.State == Archived && !slices.Contains(k.files, k.Attempt(e)) && c.manifest.deleted(epochName(k.Attempt(e)))
	})
	k.List = l
	if i := slices.IndexFunc(l.Epochs, func(e ListedEpoch) bool { return e.State == Active }); i >= 0 {
		active := &protocol.Terms{Epoch: l.Epochs[i].Epoch, Attempt: l.Epochs[i].Attempt}
		k.Unlisted = slices.DeleteFunc(slices.Clone(k.files), func(id keygen.ID) bool { return !lifecycle.Later(id, active) })
		for _, id := range k.files {
			listed := slices.ContainsFunc(l.Epochs, func(e ListedEpoch) bool { return e.Epoch == id.Epoch })
			if !listed && id.Epoch < active.Epoch && id == k.latestFile(id.Epoch) && !c.manifest.deleted(epochName(id)) {
				k.forgotten = append(k.forgotten, id)
			}
		}
	}
	return nil
}

// read passes a decrypted file to use, and then wipes it.
func (c *Copy) read(name string, use func(plain secret.Bytes) error) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", name, err)
		}
	}()
	content, err := c.readEncrypted(name)
	if err != nil {
		return err
	}
	plain, err := decrypt(content, c.keys)
	if err != nil {
		return err
	}
	defer plain.Wipe()
	return use(plain)
}

func (c *Copy) readEncrypted(name string) ([]byte, error) {
	f, err := c.fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: missing; copy the directory again", ErrInvalid)
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	return textfile.ReadExact(f, maxFile)
}

// Epoch passes a verified epoch file to use, parsed and as its plaintext, and then wipes both.
func (c *Copy) Epoch(id keygen.ID, use func(e *Epoch, plain secret.Bytes) error) error {
	return c.read(epochName(id), func(plain secret.Bytes) error {
		e, err := ParseEpoch(plain)
		if err != nil {
			return err
		}
		defer e.Attempt.Forget()
		if err := (signed{signer: e.Signer}).by(c.Node.Key); err != nil {
			return err
		}
		if keygen.IDOf(e.Attempt.Terms()) != id {
			return fmt.Errorf("%w: it holds another epoch than its name says", ErrInvalid)
		}
		return use(e, plain)
	})
}

// Find returns the attempt of an epoch. keyset is a name, or an ID in hexadecimal, which also
// finds the files of a keyset whose list is unreadable.
func (c *Copy) Find(keyset string, epoch uint16) (keygen.ID, error) {
	matches := slices.DeleteFunc(slices.Clone(c.Keysets), func(k *Keyset) bool { return k.Name() != keyset && k.ID.String() != keyset })
	if len(matches) != 1 {
		var unreadable error
		if i := slices.IndexFunc(c.Keysets, func(k *Keyset) bool { return k.Err != nil }); i >= 0 {
			unreadable = fmt.Errorf("the name of keyset %v is unknown: %w", c.Keysets[i].ID, c.Keysets[i].Err)
		}
		return keygen.ID{}, errors.Join(fmt.Errorf("%w: %d keysets in the backup are named %.80q; see `tae-node backup verify`, and give a name or an ID", admin.ErrUnknownKeyset, len(matches), keyset), unreadable)
	}
	k := matches[0]
	found := k.latestFile(epoch)
	if k.List != nil {
		if i := slices.IndexFunc(k.List.Epochs, func(e ListedEpoch) bool { return e.Epoch == epoch }); i >= 0 {
			found = k.Attempt(k.List.Epochs[i])
		}
	}
	if found.Epoch == 0 {
		return found, fmt.Errorf("%w: the backup has no epoch %d of keyset %s; it was purged, or this node was not a member then", admin.ErrUnknownKeyset, epoch, k.Name())
	}
	return found, nil
}

// A Verified is one line of the result of Verify. Its Epoch is 0 if it concerns a list.
type Verified struct {
	Keyset string     `json:"keyset"`
	ID     string     `json:"id"`
	Epoch  uint16     `json:"epoch,omitempty"`
	State  EpochState `json:"state,omitempty"`
	Error  string     `json:"error,omitempty"`
	// OtherKey is set for an archived epoch that was written for earlier recipients.
	OtherKey bool `json:"other_key,omitempty"`
	// NotServed says why a restored node would not serve a live epoch whose file is valid.
	NotServed string `json:"not_served,omitempty"`
	// Lattice is set for a live epoch with that mode. A backup lacks its objects' decryption budgets.
	Lattice bool `json:"-"`
}

// Verify opens every listed epoch.
func (c *Copy) Verify() []Verified {
	results := []Verified{}
	for i, k := range c.Keysets {
		c.Progress(i, len(c.Keysets))
		if err := k.Problem(); err != nil {
			results = append(results, Verified{Keyset: k.Name(), ID: k.ID.String(), Error: err.Error()})
		}
		if k.List == nil {
			continue
		}
		for _, e := range k.List.Epochs {
			v := Verified{Keyset: k.Name(), ID: k.ID.String(), Epoch: e.Epoch, State: e.State}
			err := c.Epoch(k.Attempt(e), func(file *Epoch, _ secret.Bytes) (err error) {
				v.Lattice = e.State != Archived && file.Attempt.Terms().Modes.Has(protocol.ModeLattice)
				v.NotServed, err = c.notServed(k, file, e)
				return err
			})
			if err != nil {
				v.Error, v.OtherKey = err.Error(), e.State == Archived && errors.Is(err, ErrWrongKey)
			}
			results = append(results, v)
		}
	}
	return results
}
