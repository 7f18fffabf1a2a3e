package keysets

import (
	"errors"
	"slices"
	"strings"

	"github.com/tae/tae/internal/node/admin"
)

// A remediable error ends with a command that names its keyset. Its advice is the same for all keysets.
type remediable interface {
	error
	Advice() string
	Command() string
}

// A rivalError says that a keyset has a pending proposal which a replacement would not approve.
type rivalError struct{ keyset string }

func (rivalError) Advice() string    { return "another proposal is pending; reject it with" }
func (e rivalError) Command() string { return "tae-node keyset abort " + e.keyset }
func (e rivalError) Error() string   { return e.Advice() + " `" + e.Command() + "`" }

// byReason groups keysets by what is wrong with them.
type byReason map[string]struct{ keysets, commands []string }

func (b byReason) add(keyset string, err error) {
	if err == nil {
		return
	}

	reason := reasonOf(err)
	var commands []string
	if r, ok := errors.AsType[remediable](err); ok {
		reason = r.Advice() + ":"
		commands = []string{r.Command()}
	}

	group := b[reason]
	group.keysets = append(group.keysets, keyset)
	group.commands = append(group.commands, commands...)
	b[reason] = group
}

func reasonOf(err error) string { return strings.TrimPrefix(err.Error(), admin.ErrUsage.Error()+": ") }

// lines returns one entry for each reason. It abridges the names, but not the commands, which must all be run.
func (b byReason) lines() (lines []string) {
	for reason, group := range b {
		slices.Sort(group.keysets)
		slices.Sort(group.commands)
		heading := "keyset " + admin.Abridge(group.keysets, ", ") + ": " + reason
		lines = append(lines, strings.Join(append([]string{heading}, group.commands...), "\n    "))
	}
	slices.Sort(lines)
	return lines
}
