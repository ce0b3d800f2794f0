package regionsync

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/suites/storetest"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// memoryTopic is a log whose records a test can expire.
type memoryTopic struct{ *storetest.MemoryLog }

func (memoryTopic) Ping(context.Context) error { return nil }
func (memoryTopic) Found() bool                { return true }

// logged is a region that can apply its log.
type logged struct {
	*tier5.Stores
	log memoryTopic
}

func withLog(s *tier5.Stores) logged {
	cfg := config.Default()
	cfg.Tier, cfg.Region, cfg.Kafka.Partitions, cfg.Kafka.Stripes = 5, s.Region, 4, 2
	cfg.Aggregate.Life = time.Second
	db, _ := s.All.(sqlstore.Database)
	log := memoryTopic{storetest.NewMemoryLog(4)}
	stores := tiers.Stores{All: db, Databases: []sqlstore.Database{db}, Registers: s.Registers, Log: log, Dead: memoryTopic{storetest.NewMemoryLog(4)}}
	return logged{stores.Region(cfg), log}
}

// serve runs an aggregator that, like a server's, skips expired records.
func (r logged) serve(t *testing.T) {
	stop, err := r.StartCounting(t.Context(), tier5.Counting{Log: r.log, Allowed: func(context.Context) (bool, error) { return true, nil }, Failed: func(error) {}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, stop(context.Background())) })
}

func (r logged) ends(t *testing.T) []store.LogBounds {
	ends, err := r.log.Bounds(context.WithoutCancel(t.Context()))
	require.NoError(t, err)
	return ends
}

// backlog includes the records that have expired unapplied.
func (r logged) backlog(t *testing.T) (records int64) {
	applied, err := appliedOffsets(context.WithoutCancel(t.Context()), r.Stores)
	require.NoError(t, err)
	for p, log := range r.ends(t) {
		records += log.End - applied[p]
	}
	return records
}

// expire drops the records that the log had at an earlier time.
func (r logged) expire(t *testing.T, then []store.LogBounds) {
	for p := range then {
		require.NoError(t, r.log.Expire(t.Context(), p, then[p].End))
	}
}

const items, storedLikes = 5, 1600

// act makes a user like or unlike an item, and view it.
func (r logged) act(t *testing.T, op likes.Op, user int) {
	item, now := likes.Item{Type: 1, ID: likes.ItemID(1 + user%items)}, time.Now()
	like := likes.Mutation{Op: op, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: likes.UserID(user)}, Fixed: likes.ClockAt(now, 0)}
	if op == likes.Set {
		like.LikedAt = now.Truncate(time.Second)
	}
	view := likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: item}, Event: likes.NewEventID(now)}
	require.NoError(t, logrecord.AppendTo(t.Context(), r.log, r.Layout, []likes.Mutation{like, view}, nil))
}

// servingHome returns a home region with likes and views that its log no longer has.
func servingHome(t *testing.T) logged {
	home := withLog(onSQLite(t, "home"))
	for user := range storedLikes {
		home.act(t, likes.Set, user+1)
	}
	home.serve(t)
	require.NoError(t, awaitApplied(t.Context(), home.Stores))
	home.expire(t, home.ends(t))
	return home
}

// smallPages scans two edges at a time, and calls a function before each page.
type smallPages struct {
	store.Registers
	before func()
}

func (r smallPages) Scan(ctx context.Context, cursor []byte, _ int) ([]store.SlotEdge, []byte, error) {
	r.before()
	return r.Registers.Scan(ctx, cursor, 2)
}

func (r logged) paged(before func(page int)) *tier5.Stores {
	s, page := *r.Stores, 0
	s.Registers = smallPages{r.Registers, func() { page++; before(page) }}
	return &s
}

// requireWhole requires that a region has the edges and counts of home, and may become ready.
func requireWhole(t *testing.T, own, home logged) {
	t.Helper()
	ctx := t.Context()
	left, err := Uncounted(ctx, own.Stores)
	require.NoError(t, err)
	require.Zero(t, left)
	var keys []store.Key
	for id := range likes.ItemID(items) {
		item := likes.Item{Type: 1, ID: id + 1}
		keys = append(keys, store.Key{Counter: likes.Likes, Item: item}, store.Key{Counter: likes.Views, Item: item})
	}
	contents := func(r logged) (counts []int64, edges []store.SlotEdge) {
		require.NoError(t, awaitApplied(ctx, r.Stores))
		counted, err := r.Counts(ctx, keys)
		require.NoError(t, err)
		require.NoError(t, scan(ctx, r.Stores, func(page []store.SlotEdge) error { edges = append(edges, page...); return nil }))
		return tables.Map(counted, func(c store.Counted) int64 { return c.N }), edges
	}
	wantCounts, wantEdges := contents(home)
	counts, edges := contents(own)
	require.NotContains(t, wantCounts, int64(0))
	require.Equal(t, wantCounts, counts)
	require.Equal(t, wantEdges, edges)
}

// slowStart is an edge store that takes no writes for a while.
type slowStart struct {
	store.Registers
	delay func()
}

func (r slowStart) Put(ctx context.Context, edges []store.SlotEdge, old ...likes.Register) error {
	r.delay()
	return r.Registers.Put(ctx, edges, old...)
}

func TestACopyThatOutlastsTheRetentionJoinsWhole(t *testing.T) {
	const retention = 5 * pagesPerStep / 2 // time is counted in pages
	slow := onPostgres(t, "new")
	slow.Registers = slowStart{slow.Registers, sync.OnceFunc(func() { _ = retry.Sleep(t.Context(), time.Second) })}
	home, own := servingHome(t), withLog(slow)
	var homeLogs, ownLogs [][]store.LogBounds
	_, err := Join(t.Context(), own.Stores, home.paged(func(page int) {
		home.act(t, likes.Clear, page) // users on both sides of the scan's cursor
		if page%pagesPerStep == 0 {
			require.LessOrEqual(t, own.backlog(t), int64(2*pagesPerStep*4), "two steps, with two edges and two operations for each page")
		}
		homeLogs, ownLogs = append(homeLogs, home.ends(t)), append(ownLogs, own.ends(t))
		if then := page - retention; then >= 0 {
			own.expire(t, ownLogs[then])
			if page%pagesPerStep == 0 {
				require.NoError(t, awaitApplied(t.Context(), home.Stores))
				home.expire(t, homeLogs[then])
			}
		}
	}), func(int) {})
	require.NoError(t, err)
	require.Greater(t, len(ownLogs), 3*retention)
	requireWhole(t, own, home)
}

func TestAJoinThatLosesRecordsStartsOver(t *testing.T) {
	const page = 3*pagesPerStep + pagesPerStep/2
	for name, lose := range map[string]func(t *testing.T, own, home logged, now int){
		"home": func(t *testing.T, _, home logged, now int) {
			if now == page {
				require.NoError(t, awaitApplied(t.Context(), home.Stores))
				home.expire(t, home.ends(t))
			}
		},
		"new": func(t *testing.T, own, _ logged, now int) {
			switch now {
			case page:
				own.log.OnRead(func(partition int) error {
					if partition < 0 {
						return nil
					}
					return likes.ErrUnavailable
				})
			case page + pagesPerStep/4:
				own.expire(t, own.ends(t))
				own.log.OnRead(nil)
				require.Never(t, func() bool { return own.backlog(t) == 0 }, time.Second, 50*time.Millisecond, "the records were skipped")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, home, own := t.Context(), servingHome(t), withLog(onSQLite(t, "new"))
			_, err := Join(ctx, own.Stores, home.paged(func(page int) {
				home.act(t, likes.Clear, page)
				lose(t, own, home, page)
			}), func(int) {})
			require.ErrorContains(t, err, "records have expired from the log of "+name)
			require.ErrorContains(t, tier5.CheckMember(ctx, own.Databases[0], "new", "home"), "run `likectl regions join")

			_, err = Join(ctx, own.Stores, home.Stores, func(int) {})
			require.NoError(t, err)
			requireWhole(t, own, home)
		})
	}
}

func TestARegionThatWasRemovedHalfwayCannotResume(t *testing.T) {
	home, own := servingHome(t), withLog(onSQLite(t, "new"))
	_, err := home.Adopt(t.Context(), tier5.Topology{Home: "home", Regions: []string{"home"}})
	require.NoError(t, err)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err = Join(ctx, own.Stores, home.paged(func(page int) {
		if page > 2*pagesPerStep {
			interrupt()
		}
	}), func(int) {})
	require.Error(t, err)
	require.NoError(t, CheckEmpty(t.Context(), own.Stores, home.Stores))
	require.NoError(t, Leave(t.Context(), home.Stores, "new"))
	require.ErrorContains(t, CheckEmpty(t.Context(), own.Stores, home.Stores), "has data of its own")
}

// Earlier releases leave the whole copy in the log, and note only its bounds.
func TestARegionWhoseCopyExpiredIsNotReadyUntilRepaired(t *testing.T) {
	ctx, home, own := t.Context(), servingHome(t), withLog(onSQLite(t, "new"))
	appending := *own.Stores
	appending.StartCounting = nil
	_, err := Join(ctx, &appending, home.Stores, func(int) {})
	ends := own.ends(t)
	require.NoError(t, errors.Join(err, writeNote(ctx, own.Stores, joinedNote, ends)))
	left, err := Uncounted(ctx, own.Stores)
	require.NoError(t, err)
	require.EqualValues(t, storedLikes, left)

	own.expire(t, ends)
	own.serve(t)
	require.Eventually(t, func() bool {
		left, err := unapplied(ctx, own.Stores, ends)
		return left == 0 && err == nil
	}, time.Minute, 10*time.Millisecond, "the aggregator skips the records")
	verify := Verification{Regions: []*tier5.Stores{home.Stores, own.Stores}, EventRetention: time.Hour, Progress: func(int) {}}
	for _, verify.Repair = range []bool{false, true} {
		left, err = Uncounted(ctx, own.Stores)
		require.ErrorIs(t, err, ErrGap)
		require.ErrorContains(t, err, "run `likectl regions verify --repair`")
		require.Positive(t, left)
		found, err := verify.Run(ctx)
		require.NoError(t, err)
		require.EqualValues(t, storedLikes, found[0].Missing)
	}
	requireWhole(t, own, home)
}

func TestARegionThatStartsTooLateIsNotReady(t *testing.T) {
	ctx, home, own := t.Context(), onSQLite(t, "home"), onSQLite(t, "new")
	own.Retention = time.Nanosecond
	_, err := Join(ctx, own, home, func(int) {})
	require.NoError(t, err)
	_, err = Uncounted(ctx, own)
	require.ErrorIs(t, err, ErrGap)
}

func TestAHelperAppliesOnlyWhileTheLeaderAllowsIt(t *testing.T) {
	ctx, own := t.Context(), withLog(onPostgres(t, "new"))
	b := &backfill{own: own.Stores, backfillState: backfillState{Round: 1, Needed: make([]int64, 4), Applying: true}}
	require.NoError(t, b.save(ctx))
	helper, err := b.startApplier(ctx)
	require.NoError(t, err)
	defer func() { require.NoError(t, helper.stop(ctx)) }()
	own.act(t, likes.Set, 1)
	require.NoError(t, helper.await(ctx, own.ends(t)))

	require.NoError(t, b.stopApplying(ctx))
	own.act(t, likes.Set, 2)
	require.Never(t, func() bool { return own.backlog(t) < 2 }, 600*time.Millisecond, 50*time.Millisecond)
}
