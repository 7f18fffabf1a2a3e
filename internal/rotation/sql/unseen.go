package sql

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/sql/sqltable"
)

var (
	// unseenWait is how long a check waits in all for writes that it cannot see yet.
	unseenWait = 5 * time.Second
	// shortTransaction is how long it waits for transactions that have not written yet, so that
	// those of a busy application do not fail it. MySQL tells transactions apart by the second.
	shortTransaction = 1100 * time.Millisecond
)

// pollInterval exceeds the 100 ms for which MySQL caches its list of transactions.
const pollInterval = 150 * time.Millisecond

const (
	reasonOpen = "a transaction from before the check holds a write lock; end it, and rotate again"
	// reasonOpenInSearch is reasonOpen in a search for Vault's values, before which nothing was rotated.
	reasonOpenInSearch = "a transaction from before the check holds a write lock; end it, and check again"
	reasonLag          = "the standby lags; check the primary"
)

// unseenWrites keeps a check from passing over rows that were written before it began, but that
// it cannot see: those of open transactions, and those that a standby has not applied. Later
// transactions are ignored, like any later write. The nil value, for other passes, does nothing.
type unseenWrites struct {
	connection
	dialect sqltable.Dialect
	pass    *rotation.Pass

	patience time.Duration          // what is left of unseenWait
	earlier  []sqltable.Transaction // open since before the check, and not reported yet
	scanned  map[string]bool
}

func (c connection) watchUnseen(ctx context.Context, p *rotation.Pass, d sqltable.Dialect) (*unseenWrites, error) {
	if !p.Checking() {
		return nil, nil
	}
	u := &unseenWrites{connection: c, dialect: d, pass: p, patience: unseenWait, scanned: map[string]bool{}}
	if err := u.awaitReplay(ctx); err != nil {
		return nil, err
	}
	err := u.readTransactions(ctx, func(sqltable.Transaction) bool { return false })
	for begun := time.Now(); err == nil && len(u.earlier) > 0 && time.Since(begun) < shortTransaction && u.pause(ctx); {
		err = u.refresh(ctx)
	}
	return u, err
}

// pause reports whether it has waited.
func (u *unseenWrites) pause(ctx context.Context) bool {
	if u.patience <= 0 {
		return false
	}
	u.patience -= pollInterval
	return ctxio.Sleep(ctx, pollInterval)
}

// observe runs a query of the server's state. If the server refuses, it only warns.
func (u *unseenWrites) observe(ctx context.Context, what string, query func(context.Context) error) error {
	err := u.options.Retry(ctx, query)
	if err == nil || sqltable.Transient(err) || ctx.Err() != nil {
		return err
	}
	u.pass.NotCovered(fmt.Sprintf("%s, which this role cannot see: %v", what, err))
	return nil
}

// readTransactions sets earlier, and leaves it as it is if the server refuses.
func (u *unseenWrites) readTransactions(ctx context.Context, later func(sqltable.Transaction) bool) error {
	return u.observe(ctx, "open transactions", func(ctx context.Context) error {
		all, err := u.dialect.Transactions(ctx, u.db)
		if err == nil {
			u.earlier = slices.DeleteFunc(all, later)
		}
		return err
	})
}

// refresh drops the earlier transactions that have ended, and gets the locks of the others.
func (u *unseenWrites) refresh(ctx context.Context) error {
	if len(u.earlier) == 0 {
		return nil
	}
	ids := map[string]bool{}
	for _, x := range u.earlier {
		ids[x.ID] = true
	}
	return u.readTransactions(ctx, func(x sqltable.Transaction) bool { return !ids[x.ID] })
}

func (u *unseenWrites) blocks(x sqltable.Transaction) bool {
	return x.Lock == sqltable.LocksAnyTable && len(u.scanned) > 0 || x.Lock == sqltable.LocksTable && u.scanned[x.Table] ||
		x.Lock == sqltable.LocksNewTable && u.settings.Table == ""
}

// before must precede the scan of a table, which could otherwise miss a commit.
func (u *unseenWrites) before(ctx context.Context, t *sqltable.Table) error {
	if u == nil {
		return nil
	}
	u.scanned[t.Label()] = true
	err := u.refresh(ctx)
	for err == nil && slices.ContainsFunc(u.earlier, u.blocks) && u.pause(ctx) {
		err = u.refresh(ctx)
	}
	u.report()
	return err
}

// end reports the earlier transactions that have written to a table since its scan began.
func (u *unseenWrites) end(ctx context.Context) error {
	if u == nil {
		return nil
	}
	err := u.refresh(ctx)
	u.report()
	for _, x := range u.earlier {
		if x.Lock == sqltable.LocksElsewhere {
			u.pass.NotCovered("the open transaction of " + x.Owner + ", which uses another database; the server does not show its tables")
		}
	}
	return err
}

func (u *unseenWrites) report() {
	names := map[string]string{} // by ID
	for _, x := range u.earlier {
		table := map[sqltable.Lock]string{sqltable.LocksTable: x.Table, sqltable.LocksNewTable: "a new table", sqltable.LocksAnyTable: "the database"}[x.Lock]
		if u.blocks(x) && (names[x.ID] == "" || x.Table != "") {
			names[x.ID] = fmt.Sprintf("%s (locked by %s)", table, x.Owner)
		}
	}
	reason := reasonOpen
	if u.pass.VaultFilter() != nil {
		reason = reasonOpenInSearch
	}
	for _, name := range slices.Sorted(maps.Values(names)) {
		u.pass.NotExamined(name, reason)
	}
	u.earlier = slices.DeleteFunc(u.earlier, func(x sqltable.Transaction) bool { return names[x.ID] != "" })
}

// awaitReplay waits until a standby has applied what it knew of when the check began.
func (u *unseenWrites) awaitReplay(ctx context.Context) error {
	var first []sqltable.Replay
	for {
		var now []sqltable.Replay
		err := u.observe(ctx, "the lag of a standby", func(ctx context.Context) (err error) {
			now, err = u.dialect.Standby(ctx, u.db)
			return err
		})
		if err != nil || len(now) == 0 {
			return err
		}
		if len(first) != len(now) {
			first = now
		}
		lag := ""
		for i, r := range now {
			if first[i].Detached { // only now does it learn what its source has
				first[i] = r
			}
			if r.Detached {
				lag = "the database (not following its primary)"
			} else if r.Applied < first[i].Known {
				lag = fmt.Sprintf("the database (%d %s behind)", r.Known-r.Applied, r.Unit)
			}
		}
		if lag == "" {
			u.pass.NotCovered("transactions that are open on the primary or have not reached this standby")
			return nil
		}
		if !u.pause(ctx) {
			u.pass.NotExamined(lag, reasonLag)
			u.explainPromotion(now)
			return ctx.Err()
		}
	}
}

// explainPromotion covers a primary that was a replica once. It looks like one whose replication has stopped.
func (u *unseenWrites) explainPromotion(sources []sqltable.Replay) {
	for _, r := range sources {
		if r.Detached && r.Reset != "" {
			u.pass.Warn(fmt.Errorf("if this server was promoted to primary, make it forget its former source: %s", rotation.Printable(r.Reset)))
		}
	}
}
