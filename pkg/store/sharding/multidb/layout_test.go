package multidb_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/longtest"
)

// spreading is three databases, and a model of their items and text ids.
type spreading struct {
	*testing.T
	dbs   []storetest.Store
	pg    []*postgres.Store
	items []likes.Item
	level visibility.Level // of all items
	names []ids.Entry
}

const itemsOwner = 7

func newSpreading(t *testing.T) *spreading {
	s := &spreading{T: t, dbs: servers(t, 3, false)}
	for n, db := range s.dbs {
		s.pg = append(s.pg, db.(server).Store) //nolint:forcetypeassert // as opened
		_, err := s.pg[n].PlaceSlots(t.Context(), store.Placing{Map: store.SlotMap{Version: 1, Home: spread(3), Cluster: n}})
		require.NoError(t, err)
	}
	for id := range likes.ItemID(24) {
		s.items = append(s.items, likes.Item{Type: 1, ID: 1 + id})
	}
	return s
}

// instance returns a store that has not heard of any move.
func (s *spreading) instance() raw { return newRaw(s, spread(3), s.dbs) }

// step is called before each write of a mover, with the layout that it sets, if any.
type step func(database int, l tables.Layout) error

type steppedDatabase struct {
	*postgres.Store
	tables steppedTables
}

func (d steppedDatabase) Tables() tables.Store { return d.tables }

type steppedTables struct {
	tables.LayoutStore
	n    int
	step step
}

func (t steppedTables) SetLayout(ctx context.Context, was int64, l tables.Layout) error {
	if err := t.step(t.n, l); err != nil {
		return err
	}
	return t.LayoutStore.SetLayout(ctx, was, l)
}

func (t steppedTables) WriteAt(ctx context.Context, version int64, batches ...tables.Batch) error {
	if err := t.step(t.n, tables.Layout{}); err != nil {
		return err
	}
	return t.LayoutStore.WriteAt(ctx, version, batches...)
}

// lockless lets a second mover overtake the first, as after a lost connection.
type lockless struct{ slots.First }

func (lockless) LockMove(context.Context) (func(), error) { return func() {}, nil }

func (s *spreading) move(on bool, before step) error {
	m := &slots.Mover{First: lockless{s.pg[0]}}
	for n, db := range slots.CatalogOf(s.pg) {
		if m.Databases = append(m.Databases, s.pg[n]); before != nil {
			m.Databases[n] = steppedDatabase{s.pg[n], steppedTables{db, n, before}}
		}
	}
	_, err := m.Spread(s.Context(), on)
	return err
}

// change gives all items another level, and adds names.
func (s *spreading) change(through raw) {
	s.level = s.level%3 + 1
	b := store.CatalogBatch{Table: store.ItemsTable}
	for _, item := range s.items {
		b.Rows = append(b.Rows, store.CatalogRow{Item: item, User: itemsOwner, Level: s.level})
	}
	result, err := through.WriteCatalog(s.Context(), b)
	require.NoError(s, err)
	require.Equal(s, len(s.items), result.Changed)
	rivals := tables.Map(s.names, func(e ids.Entry) ids.Entry { return ids.Entry{Key: e.Key, Text: "rival"} })
	for range 8 {
		e := ids.Entry{Key: int64(len(s.names) + 1), Digest: 1, Text: fmt.Sprint("name ", len(s.names))}
		s.names, rivals = append(s.names, e), append(rivals, e)
	}
	got, err := s.instance().AddNames(s.Context(), rivals)
	require.NoError(s, err)
	require.Equal(s, byKey(s.names), byKey(got), "a key is given once")
}

func byKey(entries []ids.Entry) map[int64]string {
	texts := map[int64]string{}
	for _, e := range entries {
		texts[e.Key] += e.Text
	}
	return texts
}

func (s *spreading) check(through raw) {
	facts := make([]visibility.Facts, len(s.items))
	require.NoError(s, through.Facts(s.Context(), 1, s.items, facts))
	for _, f := range facts {
		require.Equal(s, visibility.Facts{Known: true, Owner: itemsOwner, Level: s.level, State: visibility.Live}, f)
	}
	names, err := s.instance().Names(s.Context(), ids.KeysOf(s.names))
	require.NoError(s, err)
	require.Equal(s, byKey(s.names), byKey(names))
	owned, err := s.instance().Owned(s.Context(), itemsOwner, s.items[1], 5)
	require.NoError(s, err)
	require.Equal(s, s.items[2:7], tables.Map(owned, func(i visibility.Item) likes.Item { return i.Item }))
}

// requirePlaced checks that each row is stored once, and that all databases have some or only the first.
func (s *spreading) requirePlaced(divided bool) {
	for table, want := range map[string]int{"items": len(s.items), "text_ids": len(s.names)} {
		for n, db := range s.dbs {
			rows, err := db.Int(s.Context(), "select count(*) from "+table)
			require.NoError(s, err)
			require.Equal(s, divided || n == 0, rows > 0, "%s in database %d", table, n)
			want -= int(rows)
		}
		require.Zero(s, want, table)
	}
}

// The mover stands still at each step while the service is used, as it would if it had been killed there.
func TestItemsAndNamesAreServedAtEveryStepOfAMove(t *testing.T) {
	s := newSpreading(t)
	writer, reader := s.instance(), s.instance()
	s.change(writer)
	for _, on := range []bool{true, false} {
		require.NoError(t, s.move(on, func(int, tables.Layout) error {
			s.check(reader)
			s.change(writer)
			return nil
		}))
		s.check(reader)
		s.requirePlaced(on)
	}
}

// The second mover finds what a killed one leaves, and then the first wakes up with old rows in hand.
func TestAnOvertakenMoverChangesNothing(t *testing.T) {
	longtest.Only(t, "stores")
	s := newSpreading(t)
	s.change(s.instance())
	for at, steps := 1, 1; at <= steps; at++ {
		steps = 0
		err := s.move(true, func(int, tables.Layout) error {
			if steps++; steps == at {
				require.NoError(t, s.move(true, nil))
				s.change(s.instance())
				steps++ // the loop ends with the first move that has fewer steps
			}
			return nil
		})
		if err != nil {
			require.ErrorIs(t, err, likes.ErrFenced)
		}
		s.check(s.instance())
		s.requirePlaced(true)
		require.NoError(t, s.move(false, nil))
	}
}

func TestConcurrentWritesSurviveMoves(t *testing.T) {
	longtest.Only(t, "stores")
	s, ctx := newSpreading(t), t.Context()
	moving, stop := context.WithCancel(ctx)
	var writers errgroup.Group
	for _, item := range s.items[:4] {
		through := s.instance()
		writers.Go(func() error {
			for owner := likes.UserID(1); moving.Err() == nil; owner++ {
				var facts [1]visibility.Facts
				_, _, err := through.PutItem(ctx, store.ItemChange{Item: item, Owner: &owner})
				if err = errors.Join(err, through.Facts(ctx, 0, []likes.Item{item}, facts[:])); err != nil || facts[0].Owner != owner {
					return errors.Join(err, fmt.Errorf("%v has the owner %d after %d was stored", item, facts[0].Owner, owner))
				}
			}
			return nil
		})
	}
	var err error
	for round := range 6 {
		err = errors.Join(err, s.move(round%2 == 0, nil))
	}
	stop()
	require.NoError(t, errors.Join(err, writers.Wait()))
}

func TestSpreadItemsGiveTheSameAnswers(t *testing.T) {
	s, ctx := newSpreading(t), t.Context()
	db := s.instance()
	s.change(db)
	for i, item := range s.items[:20] {
		owner := likes.UserID(10 + i%5)
		_, _, err1 := db.PutItem(ctx, store.ItemChange{Item: item, Owner: &owner, Level: visibility.Level(1 + i%3)})
		_, err2 := db.PutBlock(ctx, store.Block{Item: item, Blocked: 1}, i%7 == 0)
		_, err3 := db.PutBlock(ctx, store.Block{Blocker: owner, Blocked: 1}, owner == 11)
		_, err4 := db.PutFollow(ctx, store.Follow{Follower: 1, Followee: owner}, owner > 12)
		require.NoError(t, errors.Join(err1, err2, err3, err4))
	}
	all := tables.Databases{Stores: tables.Map(s.pg, (*postgres.Store).Tables), Slots: spread(3)}
	backup := map[*tables.Table][]tables.Row{}
	answers := func() []any {
		facts := make([]visibility.Facts, len(s.items))
		relations, err1 := s.instance().Relations(ctx, s.items, 10)
		list, err2 := s.instance().Restricted(ctx, 100)
		items, ties, err3 := s.instance().CatalogRows(ctx, visibility.RowQuery{Items: s.items, BlocksOf: []likes.UserID{1}, Limit: 10})
		names, err4 := s.instance().SpreadRows().Scan(ctx, tables.TextIDs, &tables.Row{N: [9]int64{2}}, 4)
		again, err := db.SpreadRows().Get(ctx, tables.TextIDs, names)
		require.NoError(t, err)
		require.Equal(t, names, again)
		clear(backup)
		require.NoError(t, errors.Join(err1, err2, err3, err4, s.instance().Facts(ctx, 1, s.items, facts), all.Snapshot(ctx, func(snap tables.Snapshot) error {
			return errors.Join(tables.Map(tables.Spreadable(), func(t *tables.Table) error {
				return snap.Walk(ctx, t, func(rows []tables.Row) error { backup[t] = append(backup[t], rows...); return nil })
			})...)
		})))
		return []any{[]any{facts, names}, relations, list.Items, list.Owned, list.Users, items, ties, backup[tables.Items], backup[tables.TextIDs]}
	}
	want := answers()
	requireSame := func() {
		for i, got := range answers() {
			require.NotEmpty(t, got, i)
			require.ElementsMatch(t, want[i], got, i)
		}
		s.requirePlaced(true)
	}
	require.NoError(t, s.move(true, func(_ int, l tables.Layout) error {
		if l.HandingOver() {
			require.ErrorContains(t, all.Snapshot(ctx, nil), "being moved")
		}
		return nil
	}))
	requireSame()

	require.NoError(t, db.Exec(ctx, "delete from items; delete from text_ids"))
	for table, rows := range backup {
		require.NoError(t, all.Put(ctx, table, rows))
	}
	requireSame()

	require.NoError(t, db.Exec(ctx, "delete from items; delete from blocks; delete from item_blocks; delete from follows"))
	storetest.RunBulk(t, db, servers(t, 1, false)[0])
}

func TestMissingItemsAreNeverTakenForPublic(t *testing.T) {
	s, ctx := newSpreading(t), t.Context()
	s.change(s.instance())
	require.NoError(t, s.move(true, nil))
	facts := make([]visibility.Facts, len(s.items))
	require.ErrorIs(t, s.pg[0].Facts(ctx, 1, s.items, facts), tables.ErrElsewhere, "an instance with one database")
	require.ErrorIs(t, newRaw(t, spread(2), s.dbs[:2]).Facts(ctx, 1, s.items, facts), likes.ErrUnavailable, "an instance with two")

	require.NoError(t, s.dbs[0].Exec(ctx, "delete from items"))
	restricts, err := s.pg[0].Restricts(ctx)
	require.NoError(t, err)
	require.True(t, restricts, "the others may have items")

	require.NoError(t, s.dbs[2].Exec(ctx, "delete from items; delete from likectl_slots"))
	require.ErrorIs(t, s.instance().Facts(ctx, 1, s.items, facts), likes.ErrUnavailable, "a database was replaced by an empty one")
	require.ErrorContains(t, s.move(false, nil), "database 2 lacks")
}

func TestAnErasureDuringAHandoverLeavesNothing(t *testing.T) {
	s, ctx := newSpreading(t), t.Context()
	db := s.instance()
	erase := func(user likes.UserID) {
		require.NoError(t, db.BeginErase(ctx, []likes.UserID{user}, 0))
		e, err := db.StepErase(ctx, user, 1000)
		require.NoError(t, err)
		require.NotZero(t, e.Finished)
	}
	tries := 0
	require.NoError(t, s.move(true, func(n int, l tables.Layout) error {
		switch {
		case l.HandingOver() && n == 0 && tries == 0:
			require.NoError(t, db.BeginErase(ctx, []likes.UserID{99}, 0))
			tries++
		case l.HandingOver() && n == 0:
			erase(99)
			s.change(db) // these rows are copied after the source has given them up
			tries++
		case l.Version == 0 && tries > 0: // the mover has read them
			for _, name := range s.names {
				erase(likes.UserID(name.Key))
			}
		}
		return nil
	}))
	require.Equal(t, 2, tries, "the source waits for the first erasure")
	s.requirePlaced(true)
	left, err := db.Int(ctx, "select (select count(*) from items where owner_id <> 0) + (select count(*) from text_ids where name <> '')")
	require.NoError(t, err)
	require.Zero(t, left)
}

func TestCachedItemsFollowAMove(t *testing.T) {
	s, ctx := newSpreading(t), t.Context()
	db, follower := s.instance(), journal.New()
	readers := db.FollowJournals()
	guard, err := visibility.New(visibility.Config{Source: db, Rows: db, Journal: follower, Cache: time.Minute, Stale: time.Minute, MaxEntries: 1000})
	require.NoError(t, err)
	for _, on := range []bool{false, true, true, true, true, true, true, false} {
		require.NoError(t, s.move(on, nil))
		s.change(s.instance())
		follower.PollAll(ctx, readers)
		decisions, err := guard.Look(ctx, 1, s.items)
		require.NoError(t, err)
		want := visibility.Decide(visibility.Facts{Known: true, Owner: itemsOwner, Level: s.level, State: visibility.Live}, 1, false)
		for i := range s.items {
			require.Equal(t, want, decisions.At(i))
		}
	}
}

// fakeBreaker counts failures, and refuses all calls while it is open.
type fakeBreaker struct {
	breaker.Breaker
	open     bool
	failures int
}

func (b *fakeBreaker) Do(ctx context.Context, step func(context.Context) error) (err error) {
	if b.open {
		return likes.ErrUnavailable
	}
	if err = step(ctx); err != nil {
		b.failures++
	}
	return err
}

func TestAnOutageCountsOnlyAgainstItsDatabase(t *testing.T) {
	s, first, home := newSpreading(t), &fakeBreaker{}, spread(3)
	require.NoError(t, s.move(true, nil))
	db := s.instance()
	do := db.Guard([]breaker.Breaker{first, &fakeBreaker{}, &fakeBreaker{open: true}})
	for _, item := range s.items {
		err := do(t.Context(), func(ctx context.Context) error {
			return db.Facts(ctx, 1, []likes.Item{item}, make([]visibility.Facts, 1))
		})
		require.Equal(t, home.Database(item) == 2, errors.Is(err, likes.ErrUnavailable))
	}
	require.Zero(t, first.failures)
	_, err := db.Restricted(t.Context(), 10)
	require.NoError(t, err, "a scan may take longer than a breaker allows")
}
