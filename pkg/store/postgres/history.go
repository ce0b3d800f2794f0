package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
)

const (
	// startedSQL selects the server's start time, which identifies one run of the server. It needs no privileges.
	startedSQL = "(extract(epoch from pg_postmaster_start_time()) * 1000000)::bigint"

	// timelineSQL is the server's timeline. On a primary it is the first 8 hexadecimal digits of a WAL segment's
	// name. A standby writes no WAL, so its timeline is the one being received or the one being replayed,
	// whichever is newer.
	timelineSQL = `case when pg_is_in_recovery()
	then greatest((select timeline_id from pg_control_checkpoint()), (select max(received_tli) from pg_stat_wal_receiver))
	else ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::bigint end`

	systemSQL = "(select system_identifier from pg_control_system())"

	// tableSQL identifies likectl_meta within a cluster. Restoring a dump creates it anew, in this database or another.
	tableSQL = "concat((select oid from pg_database where datname = current_database()), '.', tableoid)"

	recordSQL = `
select epoch, pg_is_in_recovery(), current_setting('transaction_read_only')::bool, ` + startedSQL + `,
	history, server_started, server_id, server_timeline, ` + tableSQL + ` from likectl_meta`

	// localCommitSQL keeps putRecordSQL from waiting for a synchronous standby. It runs while a connection is opened, so an
	// outage of the standby would block even reads. A standby that is promoted without the update computes its history
	// number from the older values.
	localCommitSQL = "set local synchronous_commit = local;"

	// putRecordSQL stores the epoch and the server's identity, unless another connection has just done so.
	putRecordSQL = `
update likectl_meta set epoch = greatest(epoch, %d), history = %d, server_started = %d, server_id = %s, server_timeline = nullif(%d, 0)
where coalesce(server_started, 0) = %d and coalesce(server_id, '') = %s`
)

// serverRun identifies one run of a server. A field is zero if the role may not read its value.
type serverRun struct {
	started  int64
	system   string
	timeline int64
	table    string // see tableSQL; earlier releases do not record it
}

// id returns the value of the column server_id.
func (r serverRun) id() string { return strings.TrimSuffix(r.system+"/"+r.table, "/") }

// record holds the row of likectl_meta, together with the state of the server that returned it.
type record struct {
	meta              int64
	history           int64
	last              serverRun // the server that recorded the history number
	started           int64
	table             string
	standby, readOnly bool
}

// copied reports whether the row was restored from a dump since it was stored.
func (r record) copied() bool { return r.last.table != "" && r.last.table != r.table }

// recorded reports whether the row was stored by this run of the server.
func (r record) recorded() bool { return r.started == r.last.started && r.table == r.last.table }

// epochFloor returns a value of likectl_meta.epoch above those of the past, even if a restore has lost them.
func epochFloor() int64 { return int64(time.Since(likes.ClockEpoch()).Seconds()) }

// next returns the history number for a server that has started since r was stored. The number identifies the period
// between two failovers. A promotion raises it by as much as the Postgres timeline has advanced. An upgrade or a
// restored dump raises it by one. A restart normally keeps the number. If the timeline is unreadable,
// however, a restart cannot be distinguished from a failover, and raises the number by one.
func (r record) next(now serverRun) int64 {
	switch sameCluster := now.system == r.last.system || now.system == "" || r.last.system == ""; {
	case r.history == 0:
		return cmp.Or(now.timeline, 1)
	case sameCluster && !r.copied() && r.last.timeline > 0 && now.timeline >= r.last.timeline:
		return r.history + now.timeline - r.last.timeline
	case r.standby: // a standby never starts a new history
		return r.history
	default:
		return r.history + 1
	}
}

// loadHistory reads likectl_meta and computes the current history number, which grows with each failover. The first call
// after a primary has started, or after a restore, also stores the number, if write is true and the role has permission.
//
// That call also raises the epoch, which ends everything that was cached. A restored base backup or disk snapshot looks
// exactly like a restart, so no restart can be trusted. Connections that opened before that call, as on a read-only
// server, still have the old epoch; see [link.provisional].
func loadHistory(ctx context.Context, conn *pgconn.PgConn, scope string, write bool) (record, error) {
	r, err := readRecord(ctx, conn, scope)
	if err != nil || r.recorded() {
		return r, err
	}
	stored := r
	now, meta := r.last, r.meta
	if r.started != r.last.started || r.copied() {
		if now, err = identify(ctx, conn); err != nil {
			return r, err
		}
		if r.history != 0 { // nothing is cached from a new database
			meta = max(meta+1, epochFloor())
		}
		r.history = r.next(now)
	}
	if !write || r.standby || r.readOnly {
		return r, nil
	}
	now.table = r.table
	put := fmt.Sprintf(putRecordSQL, meta, r.history, r.started, literal(now.id()), now.timeline, r.last.started, literal(r.last.id()))
	epoch := record{meta: meta, history: r.history}.epoch()
	if err = putRecord(ctx, conn, scope, put, stored, epoch); forbidden(err) {
		return r, nil
	} else if err != nil {
		return r, fmt.Errorf("record the history: %w", err)
	}
	return readRecord(ctx, conn, scope) // another connection may have updated the row first
}

func readRecord(ctx context.Context, conn *pgconn.PgConn, scope string) (record, error) {
	v, err := texts(ctx, conn, scope+recordSQL)
	if err != nil {
		return record{}, fmt.Errorf("read likectl_meta: %w", err)
	}
	system, table, _ := strings.Cut(v[6], "/")
	return record{
		meta: number(v[0]), standby: v[1] == "t", readOnly: v[2] == "t", started: number(v[3]),
		history: number(v[4]), last: serverRun{number(v[5]), system, number(v[7]), table}, table: v[8],
	}, nil
}

// identify reads as much of the server's identity as the role and the service permit.
func identify(ctx context.Context, conn *pgconn.PgConn) (serverRun, error) {
	ask := func(expression string) (string, error) {
		v, err := texts(ctx, conn, "select "+expression)
		if forbidden(err) {
			return "", nil
		} else if err != nil {
			return "", fmt.Errorf("identify the server: %w", err)
		}
		return v[0], nil
	}
	system, err := ask(systemSQL)
	if err != nil {
		return serverRun{}, err
	}
	timeline, err := ask(timelineSQL)
	return serverRun{system: system, timeline: number(timeline)}, err
}

// forbidden reports whether the server will never run a statement for this role. Either the role lacks a privilege, or
// the hosting service has removed or disabled a function.
func forbidden(err error) bool {
	pgErr, ok := rolledBack(err)
	if !ok {
		return false
	}
	switch pgErr.Code {
	case "42501", "42883", "42P01", "0A000", "55000", "XX000":
		return true
	default:
		return false
	}
}

// texts runs the statements in sql as one transaction. The last statement must return exactly one row, whose values are
// returned as strings. A null becomes "".
func texts(ctx context.Context, conn *pgconn.PgConn, sql string) ([]string, error) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return nil, err
	}
	rows := results[len(results)-1].Rows
	if len(rows) != 1 {
		return nil, errors.New("want exactly one row")
	}
	values := make([]string, len(rows[0]))
	for i, v := range rows[0] {
		values[i] = string(v)
	}
	return values, nil
}

// number parses a bigint that the server has printed; null is 0.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
