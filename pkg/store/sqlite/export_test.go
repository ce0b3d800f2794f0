package sqlite

import (
	"context"

	"likectl/pkg/store/sqlstore/tables"
)

// Within calls a function inside a transaction that writes.
func (s *Store) Within(ctx context.Context, f func()) error {
	return s.write(ctx, "test", func(context.Context, *conn) error { f(); return nil })
}

// Writing says whether a call holds the writer.
func (s *Store) Writing() bool { return len(s.writer) == 0 }

// Statements are the SQL texts of all reads and writes, for n rows.
func Statements(n int) []string {
	var all []string
	for _, s := range []statement{
		selectRegisters, selectCounts, selectLikers, selectLikedSameType, selectLikedNextTypes, selectUserSet,
		selectCountsOf, selectEdgesTo, selectEdgeBeyond,
		selectCounterPage, selectEdgePage, selectDrift, upsertEdges, upsertCounters, selectWalk,
		selectItem, selectItems, upsertItems, insertBlock, deleteBlock, insertItemBlock, deleteItemBlock, insertFollow, deleteFollow,
		selectFacts, selectBlocked, selectGiven, selectReceived,
		deleteEvents, selectErased, selectErasure, selectEdgesOf, deleteEdges,
		selectRemains(), finishErasure, addToErasure,
		selectDirty, deleteDirty, countDirty,
		selectLog, selectOffsets, advancePartition, countPartitions, countMembers, takePartition, freePartition,
	} {
		all = append(all, s.sql(n))
	}
	for _, r := range tables.Relations() {
		all = append(all, takeRelation(r).sql(n))
	}
	return all
}

// BusyTimeout returns how many milliseconds the write connection waits for a lock.
func (s *Store) BusyTimeout(ctx context.Context) (millis int64) {
	_ = s.write(ctx, "test", func(ctx context.Context, w *conn) (err error) {
		millis, err = w.int(ctx, "PRAGMA busy_timeout")
		return err
	})
	return millis
}

// DataVersion returns the number by which the write connection notices the commits of other programs.
func (s *Store) DataVersion(ctx context.Context) (version int64) {
	_ = s.write(ctx, "test", func(ctx context.Context, w *conn) (err error) {
		version, err = w.int(ctx, "PRAGMA data_version")
		return err
	})
	return version
}

// Checkpoint runs a background checkpoint now.
func (s *Store) Checkpoint(ctx context.Context) { s.checkpoint(ctx) }
