package postgres

import (
	"context"
	"time"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
)

// IssueSQL is the statement under test, for transactions that a test holds open.
const IssueSQL = issueSQL

// ReplaySQL is the statement for replays.
const ReplaySQL = replaySQL

// AuditSQL compares the next counters of a walk.
const AuditSQL = walkSQL + compareSQL

// SessionSQL is what every session of a store starts with.
func SessionSQL(timeout time.Duration) string { return sessionSQL(timeout) }

// SchemaVersion is the last step that Open asks for.
const SchemaVersion = schemaVersion

// SetServerClock makes the store believe that the server's clock shows this.
func SetServerClock(s *Store, now time.Time) { s.server.read(now) }

// The statements of the catalog under test.
const (
	FactsSQL        = factsSQL
	PutItemSQL      = putItemSQL
	PutBlockSQL     = putBlockSQL
	PutItemBlockSQL = putItemBlockSQL
	PutFollowSQL    = putFollowSQL
)

// AuditTimeout is how long the longest transaction of a store takes.
const AuditTimeout = auditTimeout

// SeeEpoch makes the store believe that a server has answered from this history.
func SeeEpoch(s *Store, epoch likes.Epoch) { s.history.newest.Store(epochRank(epoch)) }

// CloseIdle closes the connections that no call uses.
func CloseIdle(s *Store) { s.pool.driver.Reset() }

// StatementSQL is a prepared statement of a store with a cache in front of it.
func StatementSQL(name string) string {
	for _, s := range statements(true) {
		if s.name == name {
			return s.sql
		}
	}
	return ""
}

// Constructing returns how many sessions the pool waits for.
func (s *Store) Constructing() int32 { return s.pool.driver.Stat().ConstructingConns() }

// Opened returns how many connections the pool has tried to open.
func (s *Store) Opened() int64 { return s.pool.driver.Stat().NewConnsCount() }

// TrimJournalNow trims the journal without waiting for other readers.
func (s *Store) TrimJournalNow(ctx context.Context) {
	r := journalReader{s: s}
	_, _ = r.read(ctx)
	r.trimAt = time.Time{}
	r.trim(ctx)
}

// CheckIndexesAgain makes the store ask the database for its indexes when it next needs them.
func (s *Store) CheckIndexesAgain() {
	s.byItem.due.Store(0)
	s.byFortnight.due.Store(0)
}

// FollowTriggers returns a reader of the journal that checks the triggers at every poll.
func (s *Store) FollowTriggers() journal.Reader {
	r := journalReader{s: s}
	return func(ctx context.Context) ([]journal.Bucket, error) {
		r.last.triggers.checked = time.Time{}
		return r.read(ctx)
	}
}

// ScanAllInSequence makes the store treat every table as large, and sort at most the given bytes at a time.
func ScanAllInSequence(s *Store, sorted int64) { s.scanLimits = scanLimits{sorted: sorted} }

// LifetimeJitter returns by how much the lifetimes of the store's connections differ.
func LifetimeJitter(s *Store) time.Duration { return s.pool.driver.Config().MaxConnLifetimeJitter }

// CheckDurability reads the settings that decide whether an acknowledged like survives a crash of the server.
func (s *Store) CheckDurability(ctx context.Context) ([]Finding, error) {
	return durability(ctx, &s.pool)
}

// Sleep keeps one of the store's connections busy.
func Sleep(ctx context.Context, s *Store, d time.Duration) error {
	return s.pool.QueryRow(ctx, "select pg_sleep($1)::text", d.Seconds()).Scan(new(string))
}
