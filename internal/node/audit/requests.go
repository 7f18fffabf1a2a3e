package audit

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
)

var requestHashPattern = lazyregexp.New(`^[0-9a-f]{32}$`)

// parseRequests returns the hashes in lists as a user pastes them: from the agent's log, or as the
// array that a viewer of traces shows. Its errors name the flag of `tae-node audit find`.
func parseRequests(lists []string) ([]string, error) {
	separator := func(r rune) bool { return strings.ContainsRune(",[]\"' \t\r\n", r) }
	hashes := strings.FieldsFunc(strings.ToLower(strings.Join(lists, ",")), separator)
	const source = "take it from request_hashes in the agent's log, or from tae.request.hashes of a span"
	if len(hashes) == 0 {
		return nil, errors.New("--request: the hash is missing; " + source)
	}
	for _, hash := range hashes {
		if !requestHashPattern().MatchString(hash) {
			return nil, fmt.Errorf("--request: %.64q is not 32 hexadecimal digits; %s", hash, source)
		}
	}
	slices.Sort(hashes)
	return slices.Compact(hashes), nil
}

// SearchRequests passes the entries of q.Requests to found, whatever their operation and result, in
// the order of the files. With q.Refused it passes only refusals, and needs no hashes. It returns the
// hashes without a match. Like Search, it ignores damaged lines.
func SearchRequests(files []string, q Query, found func(*Line) error) (missing []string, err error) {
	matched := map[string]bool{}
	for _, hash := range q.Requests {
		matched[hash] = false
	}
	field := `"request":"`
	if q.Refused {
		field = `"result":"` // the refusal of a client without any right has no hash
	}
	err = q.eachLineWith(files, field, newCutoff(q.Since), func(l *Line) error {
		_, named := matched[l.Request]
		wanted := named || q.Refused && len(q.Requests) == 0
		if !wanted || !q.Admits(l) {
			return nil
		}
		if !q.selectKey(l) {
			return nil
		}
		if named {
			matched[l.Request] = true
		}
		return found(l)
	})
	return slices.DeleteFunc(slices.Clone(q.Requests), func(hash string) bool { return matched[hash] }), err
}
