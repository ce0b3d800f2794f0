package postgres

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// journalKept is the minimum time for which a row is kept after its commit.
	journalKept = time.Minute
	// maxChanges limits the journal entries that one poll reads. With more changes than this, it is cheaper to treat
	// everything as changed.
	maxChanges = 100_000

	// journalSQL reads the journal rows committed since $1, the snapshot of the previous poll. Their transactions
	// were still running, or had not begun, when that snapshot was taken. The writer column holds the transaction id.
	// Rows with an id in the future are skipped, because they were restored from a dump of another cluster.
	//
	// The query also returns a value that changes whenever transaction ids may have been reused. It consists of the
	// server's start time and the time of the last statistics reset. The reset reveals a crash recovery that did not
	// restart the postmaster.
	journalSQL = `
select pg_current_snapshot()::text, concat(` + startedSQL + `, ' ', (select extract(epoch from stats_reset) from pg_stat_bgwriter)), array(
	select unnest(buckets) + new_items::int * $3::int from likectl_journal
	where writer >= pg_snapshot_xmax($1::text::pg_snapshot) and writer < pg_snapshot_xmax(pg_current_snapshot())
	union all
	select unnest(buckets) + new_items::int * $3::int from likectl_journal where writer = any(array(select pg_snapshot_xip($1::text::pg_snapshot)))
	limit $2::bigint)
where not pg_is_in_recovery()`

	trimRows = 10_000
	// trimJournalSQL keeps other readers out with an advisory lock, because row locks would need the UPDATE privilege.
	trimJournalSQL = `
with gone as (
	delete from likectl_journal where ctid = any(array(
		select ctid from likectl_journal
		where writer < pg_snapshot_xmin($1::text::pg_snapshot) and (select set_config('synchronous_commit', 'off', true)) = 'off'
		and (select pg_try_advisory_xact_lock(hashtextextended('likectl_journal', 'likectl_journal'::regclass::oid::bigint)))
		limit $2::bigint))
	returning 1)
select count(*) from gone`
)

// journalPosition is how far the journal has been read: a Postgres snapshot, and the run of the server in which it was taken.
type journalPosition struct {
	snapshot *string
	server   string
	table    string // see tableSQL; a copy of the database may replace it within one run
	triggers triggers
	at       time.Time // local time just before the snapshot was taken
}

// portable returns the position in a form that other processes can compare. A snapshot is written as "xmin:xmax:running,…".
// Whenever a transaction ends, either xmax rises or the list of running transactions gets shorter.
func (p journalPosition) portable() (at journal.Position) {
	run := sha256.Sum256([]byte(p.server))
	fields := strings.Split(*p.snapshot, ":")
	xmax, _ := strconv.ParseUint(fields[1], 10, 64) // Postgres has printed it
	copy(at[:8], run[:])
	binary.BigEndian.PutUint64(at[8:], xmax)
	binary.BigEndian.PutUint64(at[16:], ^uint64(len(fields[2])))
	return at
}

// JournalPolls returns the recent polls of this store's readers.
func (s *Store) JournalPolls() *journal.History { return &s.polls }

type journalReader struct {
	s *Store
	// last is the position of the latest poll. Rows before the position trimTo may be deleted from the time trimAt
	// on.
	last, trimTo journalPosition
	trimAt       time.Time
	refusals     int64 // of row-level security, at the latest poll
}

// FollowJournal implements [journal.Store]. Readers also trim the journal.
func (s *Store) FollowJournal() journal.Reader { return (&journalReader{s: s}).read }

func (r *journalReader) read(ctx context.Context) (buckets []journal.Bucket, err error) {
	now := journalPosition{at: time.Now()}
	// Skip the read queue. The caches depend on recent polls, so a poll that waited behind cache misses would cause
	// more misses.
	err = r.s.smallRead(store.Passing(ctx), "read the journal", func(ctx context.Context) error {
		return r.s.pool.useCurrent(ctx, func(on session) error {
			ctx, cancel := r.s.lasting(ctx)
			defer cancel()
			if err := r.s.recheckPolicies(ctx, on); err != nil {
				return err
			}
			triggers, err := r.s.checkTriggers(ctx, on, r.last.triggers)
			if err != nil {
				return err
			}
			now.triggers = triggers
			now.table = on.server.table
			return on.poll(ctx, journalSQL, r.last.snapshot, maxChanges, int32(journal.Inserted(0))).Scan(&now.snapshot, &now.server, &buckets)
		})
	})
	if err != nil {
		return nil, err
	}

	// Invalidate everything if the journal may lack a change.
	refusals := r.s.rowSecurity.refusals.Load() // a cache may have been filled while rows were hidden
	replaced := now.server != r.last.server || now.table != r.last.table
	unreported := replaced || now.triggers.version != r.last.triggers.version || refusals != r.refusals
	if unreported || time.Since(r.last.at) > journalKept/2 || len(buckets) == maxChanges {
		buckets = []journal.Bucket{journal.All}
	}

	r.last, r.refusals = now, refusals
	r.s.polls.Add(now.portable(), now.at)
	r.trim(ctx)
	return buckets, nil
}

func (r *journalReader) trim(ctx context.Context) {
	if time.Now().Before(r.trimAt) {
		return
	}
	var removed int
	if r.trimTo.server == r.last.server {
		err := r.s.pool.QueryRow(ctx, trimJournalSQL, r.trimTo.snapshot, trimRows).Scan(&removed)
		if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
			r.s.log.WarnContext(ctx, "old rows of likectl_journal were not deleted, so the table grows; "+
				"if this repeats, check that this role has select and delete on it", "database", r.s.place, "error", err)
		}
	}
	if removed < trimRows {
		r.trimTo, r.trimAt = r.last, time.Now().Add(journalKept)
	}
}

// EraseInJournal replaces a user's bucket by [journal.AllUsers].
func (s *Store) EraseInJournal(ctx context.Context, user likes.UserID) error {
	return s.transact(ctx, "erase a user in the journal", func(tx pgx.Tx) error {
		// The function is for roles to which an earlier release gave no update. Other roles may not be able to call it.
		erase, direct := "select likectl_journal_erase($1::int)", false
		if err := tx.QueryRow(ctx, "select has_table_privilege('likectl_journal', 'update')").Scan(&direct); err != nil {
			return err
		} else if direct {
			erase = "update likectl_journal set buckets = array_remove(buckets, $1::int) || " + strconv.Itoa(int(journal.AllUsers)) + " where $1::int = any(buckets)"
		}
		_, err := tx.Exec(ctx, erase, int32(journal.OfUser(user)))
		return err
	})
}
