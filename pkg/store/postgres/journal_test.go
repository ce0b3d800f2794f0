package postgres_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/fleet"
)

func TestJournal(t *testing.T) {
	storetest.RunJournal(t, newRaw(t, containers.SharedPostgres(t)), 100_000)
}

func TestJournal_FollowsCommitsInAnyOrderAndIsTrimmed(t *testing.T) {
	r, ctx := newRaw(t, containers.SharedPostgres(t)), t.Context()
	read := r.FollowJournal()
	changed := func(want ...journal.Bucket) {
		t.Helper()
		before := r.JournalPolls().Last()
		got, err := read(ctx)
		require.NoError(t, err)
		require.ElementsMatch(t, want, got)
		if after := r.JournalPolls().Last(); len(want) > 0 {
			require.Greater(t, after[:], before[:], "each commit raises the position")
		}
	}
	changed(journal.All)
	slow, err := connect(t, r.dsn).Begin(ctx)
	require.NoError(t, err)
	_, err = slow.Exec(ctx, "insert into follows values (1, 9)")
	require.NoError(t, err)
	require.NoError(t, r.Exec(ctx, "insert into follows values (2, 9)"))
	changed(journal.OfUser(2))
	changed()
	require.NoError(t, slow.Commit(ctx))
	changed(journal.OfUser(1))
	require.NoError(t, r.Exec(ctx, "truncate items"))
	changed(journal.All)

	require.Eventually(t, func() bool { // other tests' transactions hold the trim back
		r.TrimJournalNow(ctx)
		left, err := r.Int(ctx, "select count(*) from likectl_journal")
		return err == nil && left == 0
	}, time.Minute, 50*time.Millisecond)
}

func TestSetGeneration_ChangesWhenAnEarlierReleaseRemovesDirtyRows(t *testing.T) {
	r, ctx := newCached(t, containers.SharedPostgres(t)), t.Context()
	generation := func() int64 {
		n, err := r.SetGeneration(ctx)
		require.NoError(t, err)
		return n
	}
	first := generation()
	require.NoError(t, r.Exec(ctx, "insert into cache_dirty (counters, types, items, users) select '{1}', '{1}', '{1}', '{1}' from generate_series(1, 2)"))
	rows, err := r.Dirty(ctx, 0, 1)
	require.NoError(t, err)
	require.NoError(t, r.Clean(ctx, []int64{rows[0].ID}))
	require.Equal(t, first, generation())
	for _, earlier := range []string{"delete from cache_dirty", "update likectl_log set next = next"} {
		before := generation()
		require.NoError(t, r.Exec(ctx, earlier))
		require.Greater(t, generation(), before)
		require.WithinDuration(t, time.Now(), time.UnixMicro(generation()), time.Minute)
	}
}

func TestJournal_ReportsEverythingAfterCrashRecovery(t *testing.T) {
	t.Parallel()
	r, ctx := newRaw(t, containers.StartPostgres(t)), t.Context()
	read := r.FollowJournal()
	_, err := read(ctx)
	require.NoError(t, err)
	require.Error(t, r.Exec(ctx, fmt.Sprintf("copy (select) to program 'kill -9 %d'", r.conn.PgConn().PID())))
	require.Eventually(t, func() bool {
		changed, _ := read(ctx)
		return slices.Contains(changed, journal.All)
	}, time.Minute, 50*time.Millisecond)
}

func TestJournal_ReportsEverythingIfACopyReplacesTheDatabase(t *testing.T) {
	pg, ctx := containers.SharedPostgres(t), t.Context()
	dsn := pg.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	snapshot := pg.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	read := openBy(t, config(dsn)).FollowJournal()
	_, err := read(ctx)
	require.NoError(t, err)

	name := containers.DatabaseName(dsn)
	require.NoError(t, fleet.SQL(t, pg.DSN("postgres"), "drop database "+name+" with (force)"))
	require.NoError(t, fleet.SQL(t, pg.DSN("postgres"), "create database "+name+" template "+containers.DatabaseName(snapshot)))
	var changed []journal.Bucket
	require.Eventually(t, func() bool {
		changed, err = read(ctx)
		return err == nil
	}, time.Minute, 50*time.Millisecond)
	require.Contains(t, changed, journal.All)
}

func TestJournal_ReportsEverythingIfATriggerWasBypassed(t *testing.T) {
	r, ctx := newRaw(t, containers.SharedPostgres(t)), t.Context()
	read := r.FollowTriggers()
	for _, step := range []struct {
		sql            string
		all, journaled bool
	}{
		{"select", true, true},
		{"vacuum freeze analyze items", false, true},
		{"alter table items disable trigger likectl_journal_update", true, false},
		{"alter table items enable trigger likectl_journal_update", true, true},
		{"do $$ begin alter table items disable trigger likectl_journal_update; alter table items enable trigger likectl_journal_update; end $$", true, true},
		{"alter table items enable trigger likectl_journal_row", true, false},
		{"alter table items enable replica trigger likectl_journal_row", true, true},
		{"create or replace function likectl_journal_change() returns trigger language plpgsql as 'begin return null; end'", true, false},
	} {
		require.NoError(t, r.Exec(ctx, step.sql))
		changed, err := read(ctx)
		require.NoError(t, err)
		require.Equal(t, step.all, slices.Contains(changed, journal.All), step.sql)
		require.Equal(t, step.journaled, r.Journaled(), step.sql)
	}
}
