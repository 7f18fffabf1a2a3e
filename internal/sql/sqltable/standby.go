package sqltable

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"
)

// A Replay is the progress of a standby. It shows what its source had committed at some moment
// once Applied has reached the Known of that moment.
type Replay struct {
	Applied, Known int64
	Unit           string // of the two
	Detached       bool   // it does not follow its source, so that Known says nothing
	Reset          string // the statements that make a promoted server forget this source, if it needs any
}

func (standard) Standby(context.Context, Querier) ([]Replay, error) { return nil, nil }

// Without pg_read_all_stats, the receiver's row has only its process.
const postgresStandby = `
SELECT (pg_last_wal_replay_lsn() - '0/0')::bigint,
	coalesce(greatest(pg_last_wal_receive_lsn(), (SELECT latest_end_lsn FROM pg_stat_wal_receiver)) - '0/0', 0)::bigint,
	NOT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE coalesce(status, 'streaming') = 'streaming')
WHERE pg_is_in_recovery()`

func (postgres) Standby(ctx context.Context, q Querier) (all []Replay, err error) {
	err = Each(ctx, q, func(rows *sql.Rows) error {
		r := Replay{Unit: "bytes of WAL"}
		err := rows.Scan(&r.Applied, &r.Known, &r.Detached)
		all = append(all, r)
		return err
	}, postgresStandby)
	return all, err
}

// A replicaSyntax is how one kind of server speaks of replication. reset takes the name of
// a channel, without which MySQL would reset all.
type replicaSyntax struct{ status, reset string }

var replicaSyntaxes = []replicaSyntax{
	{"SHOW ALL SLAVES STATUS", "STOP SLAVE %s; RESET SLAVE %[1]s ALL;"},                          // MariaDB
	{"SHOW REPLICA STATUS", "STOP REPLICA FOR CHANNEL %s; RESET REPLICA ALL FOR CHANNEL %[1]s;"}, // MySQL since 8.0.22
	{"SHOW SLAVE STATUS", "STOP SLAVE FOR CHANNEL %s; RESET SLAVE ALL FOR CHANNEL %[1]s;"},
}

func (mysql) Standby(ctx context.Context, q Querier) (all []Replay, err error) {
	const syntaxError = 1064
	for _, syntax := range replicaSyntaxes {
		err = Each(ctx, q, func(rows *sql.Rows) error {
			r, err := scanReplica(rows, syntax)
			all = append(all, r)
			return err
		}, syntax.status)
		if !isMySQL(err, syntaxError) {
			break
		}
	}
	return all, err
}

func scanReplica(rows *sql.Rows, syntax replicaSyntax) (Replay, error) {
	names, err := rows.Columns()
	if err != nil {
		return Replay{}, err
	}
	var behind sql.NullInt64 // NULL while replication is stopped
	var receiving, channel string
	targets := make([]any, len(names))
	for i, name := range names {
		switch targets[i] = new(sql.RawBytes); {
		case strings.HasPrefix(name, "Seconds_Behind_"):
			targets[i] = &behind
		case strings.HasSuffix(name, "_IO_Running"):
			targets[i] = &receiving
		case name == "Channel_Name", name == "Connection_name":
			targets[i] = &channel
		}
	}
	err = rows.Scan(targets...)
	now := time.Now().Unix()
	r := Replay{Applied: now - behind.Int64, Known: now, Unit: "seconds", Detached: !behind.Valid || receiving != "Yes"}
	r.Reset = fmt.Sprintf(syntax.reset, "'"+strings.ReplaceAll(channel, "'", "''")+"'")
	return r, err
}
