package postgres

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/base/retry"
)

const (
	// buildersSQL lists the sessions that run a statement of [index.buildSQL].
	buildersSQL = `select pid from pg_stat_activity where datname = current_database() and state = 'active'
and query ~ '^(create|drop) index concurrently .*_(new on |new$|replaced$)'`

	// tryIndexLockSQL also fails while the build of a killed process goes on, because a second build would deadlock with it.
	tryIndexLockSQL = `select pg_try_advisory_xact_lock(hashtextextended('likectl indexes ' || current_schema(), 0)) and not exists (` + buildersSQL + `)`

	// blockersSQL describes the sessions for which a build waits. Postgres hides the start of another role's transaction.
	blockersSQL = `select pg_stat_clear_snapshot();
select string_agg(format('Postgres process %s (%s)', pid, concat_ws(', ', 'role ' || usename, nullif(application_name, ''),
	'since ' || to_char(xact_start at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'))), ' and ' order by pid)
from pg_stat_activity where pid in (select unnest(pg_blocking_pids(b.pid)) from (` + buildersSQL + `) b)`

	buildPollEvery = time.Second
)

// WithIndexLock calls build as soon as no other process builds indexes. It says on notes what it or the build waits for.
func WithIndexLock(ctx context.Context, dsn string, notes io.Writer, build func() error) error {
	// A build cannot run in a transaction, and a pooler rules out session locks. A second connection therefore
	// holds the lock. It keeps no snapshot, for which the build would wait.
	on, err := connectTo(ctx, dsn)
	if err != nil {
		return err
	}
	defer func() {
		_, _ = on.Exec(ctx, "rollback") // closing would release the lock only a moment later
		_ = on.Close(context.WithoutCancel(ctx))
	}()

	guard := buildGuard{on: on, notes: notes}
	if err := guard.lock(ctx); err != nil {
		return fmt.Errorf("wait for the turn to build indexes; it is safe to run the command again: %w", err)
	}

	var watcher sync.WaitGroup
	defer watcher.Wait()
	building, stop := context.WithCancel(ctx)
	defer stop()
	watcher.Go(func() {
		for retry.Sleep(building, buildPollEvery) == nil {
			guard.nameBlockers(ctx)
		}
	})
	return build()
}

// buildGuard is the connection that holds the index lock.
type buildGuard struct {
	on    session
	notes io.Writer
	// seen are the blockers at the last poll, and named those in the last note.
	seen, named string
}

// lock returns in a transaction that holds the lock. It polls, because a waiting statement has a snapshot.
func (g *buildGuard) lock(ctx context.Context) error {
	try := "begin isolation level read committed;" + fmt.Sprintf(noTimeoutsSQL, true) + g.on.path.scope() + tryIndexLockSQL
	for first := true; ; first = false {
		locked, err := texts(ctx, g.on.PgConn(), try)
		if err != nil || locked[0] == "t" {
			return err
		}
		if err := g.on.PgConn().Exec(ctx, "rollback").Close(); err != nil {
			return err
		}

		if first {
			_, _ = fmt.Fprintln(g.notes, "waiting for another `likectl schema up`, or for the index build that a killed one has left; likes go on")
		}
		g.nameBlockers(ctx)
		if err := retry.Sleep(ctx, buildPollEvery); err != nil {
			return err
		}
	}
}

// nameBlockers prints the transactions that have held up a build since the last call, once each.
func (g *buildGuard) nameBlockers(ctx context.Context) {
	row, err := texts(ctx, g.on.PgConn(), blockersSQL)
	if err != nil {
		return // the build does not depend on the note
	}

	blockers := row[0]
	if blockers != "" && blockers == g.seen && blockers != g.named {
		g.named = blockers
		_, _ = fmt.Fprintf(g.notes, "the index build waits for the transaction of %s; likes go on, and the build continues when that ends\n", blockers)
	}
	g.seen = blockers
}

// awaitCancel gives the driver time to cancel an interrupted statement. Postgres would go on with it if the process ended first.
func awaitCancel(conn *pgconn.PgConn) {
	if !conn.IsClosed() {
		return
	}
	select {
	case <-conn.CleanupDone():
	case <-time.After(cancelTimeout):
	}
}
