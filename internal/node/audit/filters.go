package audit

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/wildcard"
)

// A mention is the value of a filter, which entries should have in a field.
type mention struct {
	field   []byte // the text before the value
	pattern string
	warning string // if none has it
}

func (m mention) isIn(entry []byte) bool {
	_, rest, found := bytes.Cut(entry, m.field)
	name, _, _ := bytes.Cut(rest, []byte(`"`))
	return found && wildcard.Match(m.pattern, string(name))
}

// CheckFilters returns a warning for each filter that could match nothing in these files, whatever was
// read: an empty result is then no all-clear. It stops reading once entries have named all clients and keysets.
func CheckFilters(files []string, q Query, now time.Time) (warnings []string, err error) {
	if q.Since.After(now) {
		warnings = append(warnings, "the period begins in the future, at "+timeText(q.Since)+"; a date without a time is in UTC")
	}
	var unseen []mention
	for _, client := range q.Clients {
		warning := fmt.Sprintf("no entry of any kind names the client %.80q; give its exact name, as `tae-node client list` prints it", client)
		unseen = append(unseen, mention{[]byte(`"client":"`), client, warning})
	}
	for _, keyset := range q.Keysets {
		warning := fmt.Sprintf("no entry of any kind names the keyset %.80q; check it against `tae-node keyset list`", keyset)
		unseen = append(unseen, mention{[]byte(`"keyset":"`), keyset, warning})
	}
	for _, name := range distinct(files) {
		if len(unseen) == 0 {
			break
		}
		err := scanEntries(name, func(_ int, b []byte) error {
			unseen = slices.DeleteFunc(unseen, func(m mention) bool { return m.isIn(b) })
			if len(unseen) == 0 {
				return io.EOF
			}
			return nil
		})
		if unreadable(err) {
			return nil, err
		}
	}
	for _, m := range unseen {
		warnings = append(warnings, m.warning)
	}
	return warnings, nil
}
