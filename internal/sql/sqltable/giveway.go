package sqltable

import "context"

// GiveWay makes each later wait of a PostgreSQL transaction for a lock end with a Locked error,
// well before the default deadlock_timeout of 1 s could abort the application instead.
//
// Whatever rewrites rows beside an application may wait long only while it holds no lock that the
// application needs. So a batch calls GiveWay before its first row, and is written InHalves
// if that fails, down to a single row that can afford to wait.
func GiveWay(ctx context.Context, tx Querier) error {
	return ExecAll(ctx, tx, "SET LOCAL lock_timeout = '100ms'")
}

// InHalves passes a batch to write and, if write asks for a split, does the same with each half.
// write must not ask to split a single item.
func InHalves[T any](batch []T, write func([]T) (split bool)) {
	if write(batch) {
		InHalves(batch[:len(batch)/2], write)
		InHalves(batch[len(batch)/2:], write)
	}
}
