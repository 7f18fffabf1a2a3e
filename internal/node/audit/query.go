package audit

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/base/units"
)

// auditIDPattern also matches an identity, which begins with the audit ID.
var auditIDPattern = lazyregexp.New(`^([0-9a-f]{16})(?:[0-9a-f]{48})?$`)

// Complete validates what a user has entered and sets Since and Until. Its errors name the
// flags of `tae-node audit find`.
func (q *Query) Complete(since, until string) (err error) {
	q.Clients, q.Keysets, q.Ops = splitLists(q.Clients), splitLists(q.Keysets), splitLists(q.Ops)
	for i, key := range q.Keys {
		if q.Keys[i], err = ParseKeyID(key); err != nil {
			return fmt.Errorf("--fingerprint: %w", err)
		}
	}
	for i, id := range q.Objects {
		match := auditIDPattern().FindStringSubmatch(strings.ToLower(strings.TrimSpace(id)))
		if match == nil {
			return fmt.Errorf("--object: %.64q is not 16 hexadecimal digits; `tae-client inspect FILE` prints the audit ID", id)
		}
		q.Objects[i] = match[1]
	}
	if q.Requests != nil {
		if q.Requests, err = parseRequests(q.Requests); err != nil {
			return err
		}
		if q.Objects != nil || q.Ops != nil {
			return errors.New("--request cannot be combined with --object or --op")
		}
	}
	if q.Refused && q.Objects != nil {
		return errors.New("--object: the entry of a refused request names no object; search by client or keyset")
	}
	for _, op := range q.Ops {
		if op != "decrypt" && op != "rotate" {
			return fmt.Errorf("--op: %.64q is neither decrypt nor rotate", op)
		}
	}
	if q.Since, err = parseTimeFlag("--since", since); err != nil {
		return err
	}
	if q.Until, err = parseTimeFlag("--until", until); err == nil && until != "" && !q.Until.After(q.Since) {
		return fmt.Errorf("--until %s is not after --since %s", until, since)
	}
	return err
}

// splitLists returns the values in comma-separated lists. An empty list has none.
func splitLists(lists []string) (values []string) {
	for _, list := range lists {
		if list == "" {
			continue
		}
		for value := range strings.SplitSeq(list, ",") {
			values = append(values, strings.TrimSpace(value))
		}
	}
	return distinct(values)
}

func parseTimeFlag(flag, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if at, err := time.Parse(layout, text); err == nil {
			return at, nil
		}
	}
	age, err := units.ParseDuration(text)
	if err != nil {
		return time.Time{}, fmt.Errorf("%s: %.64q is not a time; use 2026-03-01T12:00:00Z, 2026-03-01 or 7d", flag, text)
	}
	return time.Now().Add(-age.Abs()), nil
}

// HasFilter reports whether q leaves out any entry.
func (q *Query) HasFilter() bool {
	return q.seeks() || len(q.Ops) > 0 || !q.Since.IsZero() || !q.Until.IsZero()
}

// seeks reports whether q has a filter other than the operation and the period.
func (q *Query) seeks() bool {
	return q.Refused || len(q.Objects)+len(q.Requests)+len(q.Clients)+len(q.Keys)+len(q.Keysets) > 0
}
