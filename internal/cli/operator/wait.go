package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// explainAfter is how long a member may take before the wait says why it is missing. With
// auto_accept no member takes this long.
const explainAfter = 2 * time.Second

// A StatusCache shares a node's status between the keysets of one command. A status lists all
// epochs of all keysets, so the longer it is, the less often the node is asked. It is not safe for
// concurrent use.
type StatusCache struct {
	// AdviseAll makes WaitRepaired tell the other operators to approve all repairs with one command.
	AdviseAll bool

	dir     string
	last    admin.NodeStatus
	entries map[string][]admin.KeysetInfo // of last, by name
	expires time.Time
	said    map[string]bool // the lines that any wait has printed
}

// NewStatusCache returns an empty cache for the node that runs in dir.
func NewStatusCache(dir string) *StatusCache { return &StatusCache{dir: dir, said: map[string]bool{}} }

// get returns the status with the entries of one keyset. After an error it is the last one, which
// shows which keysets have made it when a wait is over.
func (c *StatusCache) get(ctx context.Context, name string) (_ *admin.NodeStatus, err error) {
	if time.Now().After(c.expires) {
		err = c.renew(ctx)
	}
	s := c.last
	s.Keysets = c.entries[name]
	return &s, err
}

func (c *StatusCache) renew(ctx context.Context) error {
	s, err := admin.Status(ctx, c.dir)
	if err != nil {
		return err
	}
	c.last, c.entries = *s, map[string][]admin.KeysetInfo{}
	for _, k := range s.Keysets {
		c.entries[k.Name] = append(c.entries[k.Name], k)
	}
	c.expires = time.Now().Add(time.Duration(len(s.Keysets)) * time.Millisecond / 2)
	return nil
}

// WaitServing waits until the node serves the keyset, or ctx ends. After explainAfter it prints for
// whom the node waits and why, unless w is nil.
func (c *StatusCache) WaitServing(ctx context.Context, w io.Writer, want *admin.KeysetInfo) (served *admin.KeysetInfo, err error) {
	if w == nil {
		w = io.Discard
	}
	watch := attemptWatch{out: w, want: want, said: c.said}
	explainAt := time.Now().Add(explainAfter)
	err = Poll(ctx, PollInterval, func() (bool, error) {
		s, err := c.get(ctx, want.Name)
		if err != nil && ctx.Err() == nil {
			return false, err
		}
		served, err = watch.observe(s, time.Now().After(explainAt))
		return served != nil, err
	})
	const remains = "the proposal remains pending, see `tae-node keyset list`"
	switch {
	case errors.Is(err, ErrTimedOut):
		return nil, fmt.Errorf("%w waiting for members (%s); %s", err, strings.Join(watch.waits, "; "), remains)
	case errors.Is(err, ErrInterrupted):
		return nil, fmt.Errorf("%w; %s", err, remains)
	}
	return served, err
}

// An attemptWatch follows an attempt through a node's statuses, and prints what is new.
type attemptWatch struct {
	out   io.Writer
	want  *admin.KeysetInfo
	waits []string        // see waitsOf; as of the last status
	said  map[string]bool // the lines that were printed
}

// observe returns the attempt once it is served, and an error once it is aborted. With explain, it
// prints why members are missing.
func (w *attemptWatch) observe(s *admin.NodeStatus, explain bool) (*admin.KeysetInfo, error) {
	if later := laterEpoch(s, w.want); later != nil {
		fmt.Fprintf(w.out, "epoch %d takes the place of epoch %d\n", later.Epoch, w.want.Epoch)
		w.want = later
	}
	k := findAttempt(s, w.want)
	switch {
	case k == nil:
		return nil, nil
	case k.Serving:
		return k, nil
	case k.Kind.Aborted():
		return nil, fmt.Errorf("the proposal for keyset %s was aborted: %s", k.Name, k.State)
	case len(k.Missing) == 0:
		return nil, nil
	}
	w.waits = waitsOf(s, k)
	for _, line := range w.waits {
		if explain && !w.said[line] {
			w.said[line] = true
			fmt.Fprintln(w.out, line)
		}
	}
	return nil, nil
}

// findAttempt returns the current state of an attempt, or nil.
func findAttempt(s *admin.NodeStatus, want *admin.KeysetInfo) *admin.KeysetInfo {
	for i, k := range s.Keysets {
		if k.ID == want.ID && k.Epoch == want.Epoch && k.Attempt == want.Attempt {
			return &s.Keysets[i]
		}
	}
	return nil
}

// laterEpoch returns the attempt that the node has joined in the place of an aborted next epoch, or
// nil. It proposes one by itself if members refuse a number that a former member has used up.
func laterEpoch(s *admin.NodeStatus, want *admin.KeysetInfo) *admin.KeysetInfo {
	for i, k := range s.Keysets { // ascending
		joined := k.ID == want.ID && k.Version == want.Version && k.Kind != keystate.Proposed && !k.Kind.Aborted()
		switch {
		case joined && k.Epoch == want.Epoch:
			return nil
		case joined && k.Epoch > want.Epoch:
			return &s.Keysets[i]
		}
	}
	return nil
}

// AfterExchange returns the state of an attempt that was just accepted, once it is served
// or after a second. At first the node has heard from no member and lists all as missing.
func AfterExchange(ctx context.Context, dir string, k *admin.KeysetInfo) *admin.KeysetInfo {
	if k.Serving {
		return k
	}
	wait, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = Poll(wait, PollInterval, func() (bool, error) { // the proposal is accepted, whatever ends the wait
		s, err := admin.Status(ctx, dir)
		if err != nil {
			return false, err
		}
		k = cmp.Or(findAttempt(s, k), k)
		return k.Serving, nil
	})
	return k
}

// WaitRepaired waits until the node serves the keyset again, or ctx ends. It prints what is
// missing, unless a wait has done so.
func (c *StatusCache) WaitRepaired(ctx context.Context, w io.Writer, name string) (served *admin.KeysetInfo, err error) {
	err = Poll(ctx, PollInterval, func() (bool, error) {
		s, err := c.get(ctx, name)
		if err != nil && ctx.Err() == nil {
			return false, err
		}
		var line string
		served, line, err = repairState(s, name)
		if served != nil || err != nil {
			return true, err
		}
		if c.AdviseAll {
			line = strings.ReplaceAll(line, "keyset accept "+name+" ", "keyset accept --all ")
		}
		if line != "" && line != keystate.Repairing.String() && !c.said[line] {
			c.said[line] = true
			fmt.Fprintln(w, line)
		}
		return false, nil
	})
	if errors.Is(err, ErrTimedOut) || errors.Is(err, ErrInterrupted) {
		return nil, fmt.Errorf("%w; the repair continues in the background: see `tae-node keyset list`, or cancel with `tae-node keyset abort`", err)
	}
	return served, err
}

// repairState returns the keyset's newest served epoch once none is being repaired, and until then
// the repair's progress.
func repairState(s *admin.NodeStatus, name string) (served *admin.KeysetInfo, progress string, err error) {
	for _, k := range s.Keysets {
		switch {
		case k.Name != name:
		case k.Kind == keystate.NothingToRepair:
			return nil, "", exit.With(exit.Epoch, errors.New(k.State))
		case k.Kind == keystate.Repairing:
			progress = repairProgress(&k, s.Node)
		case k.Serving:
			served = &k
		}
	}
	if progress != "" {
		return nil, progress, nil
	}
	return served, "", nil
}
