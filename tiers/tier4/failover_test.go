package tier4_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/retry"
	"likectl/pkg/changes"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/slots"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

// failing is a service whose last database has a server of its own.
type failing struct {
	*process
	cfg    config.Config
	server *containers.Postgres
	// rows counts the edges that are read by item. Such reads wait while held is true.
	rows, waiting atomic.Int64
	held          atomic.Bool
}

type recountedRegisters struct {
	store.Registers
	of *failing
}

func (r recountedRegisters) ByItem(ctx context.Context, k store.Key, after likes.UserID, limit int) ([]store.SlotEdge, bool, error) {
	for r.of.held.Load() && retry.Sleep(ctx, 10*time.Millisecond) == nil {
		r.of.waiting.Add(1)
	}
	rows, more, err := r.Registers.ByItem(ctx, k, after, limit)
	r.of.rows.Add(int64(len(rows)))
	return rows, more, err
}

func startFailing(t *testing.T, databases int, wrap ...func(*tiers.Stores)) *failing {
	f := &failing{cfg: configWith(t, databases-1), server: containers.StartPostgres(t)}
	dsn := f.server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	if databases > 1 {
		_, err := postgres.Join(t.Context(), f.cfg.Postgres.Clusters[0].DSN.Reveal(), dsn)
		require.NoError(t, err)
	}
	f.cfg.Postgres.Clusters = append(f.cfg.Postgres.Clusters, config.Database{DSN: config.Secret(dsn)})
	f.cfg.Filter.MinKeys = 100_000
	f.cfg.Aggregate.Life = 3 * time.Second
	wrap = append(wrap, func(s *tiers.Stores) { s.Registers = recountedRegisters{s.Registers, f} })
	f.process = start(t, f.cfg, tiers.Options{Serve: true}, wrap...)
	return f
}

func (p *process) database(n int) *postgres.Store {
	return p.stores.Databases[n].(*postgres.Store) //nolint:forcetypeassert // as opened
}

func (p *process) awaitRecounts(t *testing.T) {
	t.Helper()
	fleet.Await(t, 3*patience, func() error {
		progress, err := p.Recounting(t.Context())
		if progress != "" {
			return errors.New(progress)
		}
		return err
	})
}

// likeEach has the users up to a number like each of the posts in a range.
func (p *process) likeEach(t *testing.T, users, from, to int) {
	t.Helper()
	var all []likes.Mutation
	for item := from; item < to; item++ {
		for user := range users {
			all = append(all, op(likes.Set, 1+user, item))
		}
	}
	for some := range slices.Chunk(all, 100) {
		require.NoError(t, p.apply(t.Context(), some...))
	}
	require.NoError(t, settled(t.Context(), p))
}

func TestCountsHealAfterAFailover(t *testing.T) {
	t.Parallel()
	var torn atomic.Bool
	ctx := t.Context()
	f := startFailing(t, 1, func(s *tiers.Stores) { s.Registers = withoutUserRows{s.Registers, &torn} })
	rowsToHeal := func(first, items int) int64 {
		f.likeEach(t, 3, first, first+items)
		standby := f.server.BackUp(t)
		unknown := first + items
		require.NoError(t, f.apply(ctx, op(likes.Set, 7, first), op(likes.Clear, 1, first+1), op(likes.Set, 1, unknown)))
		want := []int64{4, 2, 3, 1}
		require.Equal(t, want, f.counts(t, first, first+1, first+2, unknown))

		torn.Store(true)
		f.rows.Store(0)
		f.waiting.Store(0)
		f.held.Store(true)
		standby.FailOver(t)
		require.Eventually(t, func() bool { return f.waiting.Load() > 0 }, patience, 50*time.Millisecond)
		f.awaitCountAfter(t, first, time.Now(), true)

		f.held.Store(false)
		f.awaitRecounts(t)
		require.Equal(t, want[0], f.awaitCountAfter(t, first, time.Now(), false).N)
		require.Equal(t, want, f.counts(t, first, first+1, first+2, unknown))
		require.False(t, torn.Load(), "the table by user has its row again")
		return f.rows.Load()
	}
	const edgesOfTheLostCommits = 8
	require.EqualValues(t, edgesOfTheLostCommits, rowsToHeal(1, 10))
	if longtest.Pick(false, true) {
		require.EqualValues(t, edgesOfTheLostCommits, rowsToHeal(100, 100))
	}

	incomplete := func(want int) func() bool {
		return func() bool { _, got := f.Recounts(); return got == want }
	}
	require.NoError(t, store.EditRecount(ctx, f.database(0), f.cfg.Kafka.Topic, func(s *store.Recount) { s.Incomplete = true }))
	require.Eventually(t, incomplete(1), patience, 50*time.Millisecond)
	f.awaitCountAfter(t, 1, time.Now(), true)
	require.Empty(t, f.reconcile(t))
	require.Eventually(t, incomplete(0), patience, 50*time.Millisecond)
}

// awaitCountAfter waits for a count that has the log up to a time. It must be marked stale, or else become unmarked.
func (p *process) awaitCountAfter(t *testing.T, id int, since time.Time, stale bool) (c likes.Count) {
	t.Helper()
	require.Eventually(t, func() bool {
		c = p.Service.Counts(t.Context(), likes.Likes, []likes.Item{post(id)}, nil)[0]
		return c.Err == nil && c.AsOf.After(since) && (stale || c.Source != likes.FromStale)
	}, patience, 50*time.Millisecond)
	require.Equal(t, stale, c.Source == likes.FromStale, "a count of %d", c.N)
	return c
}

// churn gives each post one more like in a round, by two likes and an unlike. Stopping it returns the likes that it has added.
func (p *process) churn(t *testing.T, posts []int) (stop func() int64) {
	const firstUser = 1_000_000
	running, cancel := context.WithCancel(t.Context())
	var load errgroup.Group
	rounds := 0
	load.Go(func() (err error) {
		for ; err == nil && retry.Sleep(running, 100*time.Millisecond) == nil; rounds++ {
			user := firstUser + 2*rounds
			var ms []likes.Mutation
			for _, id := range posts {
				ms = append(ms, op(likes.Clear, user, id), op(likes.Set, user+1, id), op(likes.Set, user+2, id))
			}
			err = p.apply(t.Context(), ms...)
		}
		return err
	})
	return func() int64 {
		cancel()
		require.NoError(t, load.Wait())
		return int64(rounds + 1)
	}
}

// One database of four fails over twice under traffic. It has a large, hot item, and its slots are to move meanwhile.
func TestRecoveryFromTwoFailovers(t *testing.T) {
	longtest.Only(t, "cassandra")
	const last, quietPosts, viralLikes = 3, 200, 21_000
	ctx := t.Context()
	var background sync.WaitGroup
	t.Cleanup(background.Wait)
	mover := slots.Mover{Settle: time.Millisecond}
	f := startFailing(t, last+1, func(s *tiers.Stores) {
		var maps []store.SlotMaps
		for _, db := range s.Databases {
			shared := db.(*postgres.Store) //nolint:forcetypeassert // as opened
			maps = append(maps, shared)
			mover.Databases = append(mover.Databases, shared)
		}
		follow, run, err := slots.Join(ctx, maps, s.Slots, true, quiet)
		require.NoError(t, err)
		s.Follow = follow
		background.Go(func() { run(ctx) })
	})
	var busy []int
	for id := 1000; len(busy) < 3; id++ {
		if f.stores.Slots.Database(post(id)) == last {
			busy = append(busy, id)
		}
	}
	f.likeEach(t, viralLikes, busy[0], busy[0]+1)
	_, err := f.Shards.Reshard(ctx, key(busy[0]), true)
	require.NoError(t, err)
	standby := f.server.BackUp(t)
	f.likeEach(t, 2, 1, 1+quietPosts)
	stop := f.churn(t, busy)
	f.awaitCount(t, busy[1], 20)

	f.held.Store(true)
	standby.FailOver(t)
	require.Eventually(t, func() bool { return f.waiting.Load() > 0 }, patience, 50*time.Millisecond)
	standby = f.server.BackUp(t)
	f.held.Store(false)
	require.Eventually(t, func() bool { return f.rows.Load() > viralLikes/10 }, patience, time.Millisecond, "the quiet posts are repaired")
	f.held.Store(true)
	progress, err := f.Recounting(ctx)
	require.NoError(t, err)
	require.Contains(t, progress, "database 3: the recount")
	standby.FailOver(t)

	mover.First, mover.Log = f.database(0), f.stores.Log
	mover.Topic, mover.Stripes = f.cfg.Kafka.Topic, f.cfg.Kafka.Stripes
	mover.Warn = func(error) { f.held.Store(false) }
	fleet.Await(t, 3*patience, func() error {
		_, err := mover.Move(ctx, slots.Want{Slots: f.stores.Slots.Of(last)})
		return err
	})
	require.False(t, f.held.Load(), "the move has waited")

	added := stop()
	require.Equal(t, []int64{viralLikes + added, added, added}, f.counts(t, busy...))
	require.Empty(t, f.reconcile(t))
}

func (p *process) awaitCount(t *testing.T, id int, least int64) {
	t.Helper()
	fleet.Await(t, patience, func() error {
		if c := p.Service.Counts(t.Context(), likes.Likes, []likes.Item{post(id)}, nil)[0]; c.N < least {
			return fmt.Errorf("post %d: %+v", id, c)
		}
		return nil
	})
}

// repairedDatabase counts the costly parts of repairs.
type repairedDatabase struct {
	*postgres.Store
	outdated, pauses atomic.Int64
}

func (d *repairedDatabase) OutdateEdges(ctx context.Context) error {
	d.outdated.Add(1)
	return d.Store.OutdateEdges(ctx)
}

func (d *repairedDatabase) CorrectCounts(ctx context.Context, all []store.Correction) ([]store.Key, error) {
	d.pauses.Add(1)
	return d.Store.CorrectCounts(ctx, all)
}

func (d *repairedDatabase) Reshape(ctx context.Context, k store.Key, change func(*store.Shape) (bool, error)) error {
	d.pauses.Add(1)
	return d.Store.Reshape(ctx, k, change)
}

func TestAThousandRepairsEndTheCachesRarely(t *testing.T) {
	t.Parallel()
	const wrong = 1000
	cfg := configWith(t, 1)
	cfg.Filter.MinKeys = 100_000
	var db repairedDatabase
	p := start(t, cfg, tiers.Options{Serve: true}, func(s *tiers.Stores) {
		db.Store = s.Databases[0].(*postgres.Store) //nolint:forcetypeassert // as opened
		s.Databases[0] = &db
	})
	p.likeEach(t, 1, 1, 1+wrong)
	require.NoError(t, execute(t.Context(), cfg, post(1), "update edge_counts set count = 5"))

	require.EqualValues(t, wrong, p.reconcileSince(t, cfg, time.Time{}).Repaired)

	require.Contains(t, []int64{2, 3}, db.outdated.Load(), "at the first repair, and at the end")
	require.LessOrEqual(t, db.pauses.Load(), int64(cfg.Kafka.Partitions))
	require.Equal(t, wrong, fleet.Number(t, dsnOf(cfg, post(1)), "select count(*) from edge_counts where count = 1"))
}

func TestRecoveryFromALostErasureEndsWithAGapInTheFeed(t *testing.T) {
	longtest.Only(t, "cassandra")
	ctx, f := t.Context(), startFailing(t, 1)
	feed := &changes.Feed{Databases: []changes.Database{f.database(0)}, Log: quiet}
	feedID := func() int64 {
		end, err := feed.ParseCursor(ctx, "now")
		require.NoError(t, err)
		return end.Feed
	}
	f.likeEach(t, 3, 1, 3)
	feedID()
	standby := f.server.BackUp(t)
	f.erase(t, 1, 0)
	require.Equal(t, []int64{2, 2}, f.counts(t, 1, 2))
	require.NoError(t, f.close(ctx))
	standby.FailOver(t)

	var duringTheReplay int64
	p := start(t, f.cfg, tiers.Options{Serve: true}, func(s *tiers.Stores) {
		feed.Databases[0] = s.Databases[0]
		require.NoError(t, feed.ReportLoss(ctx, 0, time.Now())) // as when the feed notices the failover itself
		duringTheReplay = feedID()
	})
	p.awaitRecounts(t)
	require.Equal(t, []int64{2, 2}, p.counts(t, 1, 2))
	require.NotEqual(t, duringTheReplay, feedID())
}

func TestARepeatedErasureFindsTheLikesSinceAFailover(t *testing.T) {
	t.Parallel()
	ctx, f := t.Context(), startFailing(t, 1)
	f.likeEach(t, 2, 10, 12)
	standby := f.server.BackUp(t)
	f.erase(t, 1, 0)
	standby.FailOver(t)
	f.awaitRecounts(t)

	posts := []int{5, 20} // before and after the erased ones
	for _, id := range posts {
		require.NoError(t, f.apply(ctx, op(likes.Set, 1, id)))
	}

	// An import and a merge bring likes that are older than the erased ones.
	imported, merged := op(likes.Set, 1, 30), op(likes.Set, 9, 40)
	imported.Fixed = likes.ClockAt(time.Now().Add(-time.Hour), 0)
	merged.Fixed = imported.Fixed
	require.NoError(t, f.apply(ctx, imported, merged))
	f.erase(t, 9, 1)
	posts = append(posts, 30, 40)
	require.Equal(t, []int64{1, 1, 1, 1}, f.counts(t, posts...))

	// The erasure's deletions hide a new like of the same item, and so also its unlike.
	for _, m := range []likes.Mutation{op(likes.Set, 1, 10), op(likes.Set, 1, 11), op(likes.Clear, 1, 11), op(likes.Set, 1, 11)} {
		require.NoError(t, f.apply(ctx, m))
		require.NoError(t, settled(ctx, f.process))
	}

	f.erase(t, 1, 0)
	for _, id := range posts {
		left, _, err := f.stores.Registers.ByItem(ctx, key(id), 0, 10)
		require.NoError(t, err)
		require.Empty(t, left)
	}
	require.Equal(t, []int64{0, 0, 0, 0}, f.counts(t, posts...))

	latest, err := f.stores.Registers.LatestLikers(ctx, likes.Likes, []likes.Item{post(10), post(11)}, listing.Start(), 10)
	require.NoError(t, err)
	for _, likers := range latest {
		require.Len(t, likers, 1)
		require.EqualValues(t, 2, likers[0].Edge.User)
	}
	require.Equal(t, []int64{1, 1}, f.counts(t, 10, 11))
}

// Cassandra reads through deleted rows, so a step must not read from the start of the user's partition.
func TestAnErasureReadsEachLikeOnce(t *testing.T) {
	t.Parallel()
	const steps, perStep = 10, 2
	cfg := configWith(t, 1)
	cfg.Filter.Enabled = false
	p := start(t, cfg, tiers.Options{Serve: true})
	p.likeEach(t, 1, 1, 1+steps*perStep)
	session := openSession(t, cfg)
	reads := func() (n int) {
		const query = "SELECT count FROM system_views.local_read_latency WHERE keyspace_name = ? AND table_name = 'user_likes'"
		require.NoError(t, until(t.Context(), func() error { return session.Query(query, cfg.Cassandra.Keyspace).Scan(&n) }))
		return n
	}

	before := reads()
	require.EqualValues(t, steps*perStep, p.erase(t, 1, 0).Edges)
	require.Less(t, reads()-before, 3*steps, "a step reads its own likes, and no others")
}
