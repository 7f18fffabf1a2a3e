package backupdir

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol/keygen"
)

// A Selection chooses archived epochs.
type Selection struct {
	Keysets string    // a valid pattern of names, or an ID
	Epoch   uint16    // 0 for any
	Since   time.Time // the earliest destruction; zero for any
}

// EachArchived passes the verified plaintext of each selected epoch to use, and then wipes it. It leaves out disabled
// keysets, which no client can read, and returns their names. It goes on after a failure, and returns them all.
func (c *Copy) EachArchived(s Selection, use func(plain secret.Bytes) error) (disabled []string, failures []error) {
	for i, k := range c.Keysets {
		c.Progress(i, len(c.Keysets))
		matches, _ := path.Match(s.Keysets, k.Name())
		if k.List != nil && !matches && s.Keysets != k.ID.String() { // without its list, any keyset may match
			continue
		}
		if err := k.Problem(); err != nil {
			failures = append(failures, err)
		}
		ids := slices.DeleteFunc(k.archived(), func(id keygen.ID) bool { return s.Epoch != 0 && id.Epoch != s.Epoch })
		if len(ids) > 0 && k.List.Disabled {
			disabled = append(disabled, k.Name())
			continue
		}
		for _, id := range ids {
			err := c.Epoch(id, func(e *Epoch, plain secret.Bytes) error {
				if e.Written.Before(s.Since.Truncate(time.Second)) { // the file was written at the destruction
					return nil
				}
				return use(plain)
			})
			if err != nil {
				failures = append(failures, fmt.Errorf("keyset %s, epoch %d: %w", k.Name(), id.Epoch, err))
			}
		}
	}
	return disabled, failures
}

func (k *Keyset) archived() (ids []keygen.ID) {
	if k.List == nil {
		return nil
	}
	for _, e := range k.List.Epochs {
		if e.State == Archived {
			ids = append(ids, k.Attempt(e))
		}
	}
	return append(ids, k.forgotten...)
}
