package agent

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/internal/cluster/selection"
	"github.com/tae/tae/internal/sdk/inner"
)

// A rewrap returns a value of the active epoch as it is, so the nodes check no right. Without the right
// rotate, an application would therefore work until the first new epoch, which may be months later.

const rotateWarning = "this client lacks the right rotate, so rewrap will fail with 403 once the key has a new version; " +
	"ask the operators to grant it (docs/operations/clients.md)"

const (
	// How long the nodes' word is reused. Whoever has just granted the right expects the warning to end.
	rotateGrantedFor = time.Minute
	rotateMissingFor = 5 * time.Second
	// rotateRightWait bounds how long members that hang delay a rewrap.
	rotateRightWait = 500 * time.Millisecond
)

// rotateRights has what the nodes have said about the right rotate. Safe for concurrent use.
type rotateRights struct {
	byKeyset sync.Map // of *rotateRight; only keysets that exist get in
	logged   sync.Once
}

type rotateRight struct {
	missing atomic.Bool

	asking sync.Mutex
	until  time.Time
}

// warnOfRotateRight adds rotateWarning to a rewrap that has succeeded only because its values are current.
func (a *Agent) warnOfRotateRight(ctx context.Context, own *client.KeysetInfo, r *request) {
	isCurrent := func(it item) bool { return it.isPlain() && bytes.Equal(it.result, it.data) && inKeyset(it.data, own) }
	if !slices.ContainsFunc(r.items, isCurrent) || !a.lacksRotateRight(ctx, own.Name) {
		return
	}

	r.warnings = append(r.warnings, rotateWarning)
	a.rotateRights.logged.Do(func() { a.log.Warn(rotateWarning, "keyset", own.Name) })
}

// lacksRotateRight makes only one caller wait for the nodes. The others go by their previous word meanwhile.
func (a *Agent) lacksRotateRight(ctx context.Context, keyset string) bool {
	entry, _ := a.rotateRights.byKeyset.LoadOrStore(keyset, new(rotateRight))
	right := entry.(*rotateRight)
	if !right.asking.TryLock() {
		return right.missing.Load()
	}
	defer right.asking.Unlock()
	if time.Now().Before(right.until) {
		return right.missing.Load()
	}

	// This caller may hang up, and the result is for the others too.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rotateRightWait)
	defer cancel()
	missing := false
	_ = inner.Of(a.client()).WithMembers(ctx, keyset, 0, func(g inner.Group) error { // the rewrap has just read the certificate
		missing = membersDenyRotate(ctx, g)
		return nil
	})

	age := rotateGrantedFor
	if missing {
		age = rotateMissingFor
	}
	right.until = time.Now().Add(age)
	right.missing.Store(missing)
	return missing
}

// membersDenyRotate reports whether so many members deny the right that no quorum is left. A member that
// does not say counts as granting it, so that an outage causes no warning.
func membersDenyRotate(ctx context.Context, g inner.Group) bool {
	cert := g.Certificate()
	denies := make(chan bool, cert.N)
	for i := range cert.N {
		go func() { denies <- deniesRotate(ctx, g, i+1) }()
	}

	denying, others := 0, 0
	for others < cert.T && denying <= cert.N-cert.T {
		if <-denies {
			denying++
		} else {
			others++
		}
	}
	return others < cert.T
}

func deniesRotate(ctx context.Context, g inner.Group, node int) bool {
	keyset := g.Certificate().Name
	response, err := g.Call(ctx, node, selection.Append(rights.Request(), []string{keyset}))
	if err != nil {
		return false
	}
	granted, err := rights.ParseAnswer(response)
	return err == nil && !slices.Contains(granted[keyset], rights.Rotate)
}
