package audit

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/config"
)

// A mention is the text with which entries name the value of a filter.
type mention struct {
	text    []byte
	warning string // if none has it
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
		unseen = append(unseen, mention{[]byte(`"client":"` + client + `"`), warning})
	}
	for _, keyset := range q.Keysets {
		if !config.IsKeysetPattern(keyset) {
			warnings = append(warnings, fmt.Sprintf("--keyset %.80q is neither a keyset's name nor a prefix with a final *, so it matches nothing", keyset))
			continue
		}
		text, isPrefix := strings.CutSuffix(`"keyset":"`+keyset, config.AnyKeyset)
		if !isPrefix {
			text += `"`
		}
		warning := fmt.Sprintf("no entry of any kind names the keyset %q; check it against `tae-node keyset list`", keyset)
		unseen = append(unseen, mention{[]byte(text), warning})
	}
	for _, name := range distinct(files) {
		if len(unseen) == 0 {
			break
		}
		err := scanEntries(name, func(_ int, b []byte) error {
			unseen = slices.DeleteFunc(unseen, func(m mention) bool { return bytes.Contains(b, m.text) })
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
