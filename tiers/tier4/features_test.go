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
	"likectl/pkg/config"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
	"likectl/tiers/tier3"
)

func post(id int) likes.Item { return likes.Item{Type: 1, ID: likes.ItemID(id)} }

func key(id int) store.Key { return store.Key{Counter: likes.Likes, Item: post(id)} }

func op(o likes.Op, user, id int) likes.Mutation {
	return likes.Mutation{Op: o, Edge: likes.Edge{Counter: likes.Likes, Item: post(id), User: likes.UserID(user)}}
}

// apply repeats mutations until all are acknowledged.
func (p *process) apply(ctx context.Context, ms ...likes.Mutation) error {
	return until(ctx, func() (err error) {
		for _, r := range p.Service.Apply(ctx, ms) {
			err = errors.Join(err, r.Err)
		}
		return err
	})
}

// counts returns the counts of posts once everything has settled.
func (p *process) counts(t *testing.T, ids ...int) (all []int64) {
	t.Helper()
	require.NoError(t, settled(t.Context(), p))
	for _, id := range ids {
		require.NoError(t, until(t.Context(), func() error {
			c := p.Service.Counts(t.Context(), likes.Likes, []likes.Item{post(id)}, nil)[0]
			if c.Err == nil {
				all = append(all, c.N)
			}
			return c.Err
		}))
	}
	return all
}

// liked returns all liked edges as "user>post", by a walk in steps of three.
func (p *process) liked(t *testing.T) (all []string) {
	t.Helper()
	for page := (store.EdgePage{}); all == nil || page.Next != (likes.Edge{}); {
		after := page.Next
		require.NoError(t, until(t.Context(), func() (err error) { page, err = p.Walker.WalkEdges(t.Context(), after, 3); return err }))
		all = append([]string{}, all...)
		for _, m := range page.Members {
			all = append(all, fmt.Sprintf("%d>%d", m.Edge.User, m.Edge.Item.ID))
		}
	}
	return all
}

// erase erases or merges a user in steps of two rows.
func (p *process) erase(t *testing.T, user, into likes.UserID) (e store.Erasure) {
	t.Helper()
	require.NoError(t, until(t.Context(), func() error { return p.Erasures.BeginErase(t.Context(), []likes.UserID{user}, into) }))
	require.NoError(t, until(t.Context(), func() (err error) {
		if e, err = p.Erasures.StepErase(t.Context(), user, 2); err == nil && e.Finished.IsZero() {
			err = fmt.Errorf("not finished: %+v", e)
		}
		return err
	}))
	return e
}

func (p *process) reconcile(t *testing.T) (found []store.Drift) {
	t.Helper()
	walk, err := reconcile.New(p.Auditor, reconcile.Config{PerSecond: reconcile.MaxPerSecond}, func(f reconcile.Found) error {
		found = append(found, f.Drift)
		return nil
	})
	require.NoError(t, err)
	_, err = walk.Run(t.Context())
	require.NoError(t, err)
	return found
}

// TestWorkBesideTheService goes through import, erasure, merge, export, totals and reconcile.
func TestWorkBesideTheService(t *testing.T) {
	t.Parallel()
	cfg, ctx := newConfig(t), t.Context()
	cfg.HTTP.RequestTimeout = time.Millisecond // for which a merge waits

	// A command imports through the log although no server runs, and says what it changed.
	command := start(t, cfg, tiers.Options{})
	imported := []likes.Mutation{op(likes.Set, 1, 1), op(likes.Set, 1, 2), op(likes.Set, 1, 3), op(likes.Clear, 1, 4), op(likes.Set, 2, 1)}
	for i := range imported {
		imported[i].Fixed = likes.ClockAt(time.Now().Add(-time.Hour), 0)
	}
	require.NoError(t, command.apply(ctx, imported...))
	for _, r := range command.Service.Apply(ctx, imported) {
		require.Equal(t, likes.Superseded, r.Outcome, "%v", r.Err)
	}
	require.NoError(t, command.close(ctx))

	p := start(t, cfg, tiers.Options{Serve: true})
	require.Equal(t, []int64{2, 1, 1, 0}, p.counts(t, 1, 2, 3, 4))
	_, err := p.Shards.Reshard(ctx, key(1), true)
	require.NoError(t, err)
	require.NoError(t, p.apply(ctx, op(likes.Set, 3, 1), op(likes.Set, 3, 5), op(likes.Set, 1, 6)))

	// The like of post 6 may still be in the log when the erasure begins.
	e := p.erase(t, 1, 0)
	require.GreaterOrEqual(t, e.Edges, int64(3))
	require.EqualValues(t, 1, e.Tombstones)
	require.Equal(t, []int64{2, 0, 0, 1, 0}, p.counts(t, 1, 2, 3, 5, 6))
	require.NoError(t, until(ctx, func() error {
		if err := p.Service.Apply(ctx, []likes.Mutation{op(likes.Set, 1, 1)})[0].Err; !errors.Is(err, likes.ErrErased) {
			return fmt.Errorf("not refused: %w", err)
		}
		return nil
	}))
	rest, err := p.Erasures.Remains(ctx, 1)
	require.NoError(t, err)
	require.Zero(t, rest)

	p.erase(t, 3, 2)
	require.Equal(t, []int64{1, 1}, p.counts(t, 1, 5), "both liked post 1, and one of them post 5")
	require.Equal(t, []string{"2>1", "2>5"}, p.liked(t))
	totals, err := p.Catalog.Totals(ctx, 2)
	require.NoError(t, err)
	require.EqualValues(t, 2, totals.Given[likes.Likes])

	// A sharded counter that is wrong, and one that is missing, as after a restore.
	require.NoError(t, p.apply(ctx, op(likes.Set, 4, 5), op(likes.Set, 5, 5), op(likes.Set, 6, 5)))
	require.Equal(t, []int64{4}, p.counts(t, 5))
	require.Empty(t, p.reconcile(t))
	require.NoError(t, drift(ctx, cfg, key(1), 7))
	require.NoError(t, execute(ctx, cfg, post(5), "delete from edge_counts where item_id = 5"))
	require.Equal(t, []store.Drift{{Key: key(1), Stored: 8, Edges: 1}, {Key: key(5), Edges: 4, Missing: true}}, p.reconcile(t))
	require.Equal(t, []int64{1, 4}, p.counts(t, 1, 5))
}

// A database serves one tier and layout. With another, its likes would be missed or counted twice.
func TestAnotherTierOrLayoutIsRefused(t *testing.T) {
	t.Parallel()
	cfg, p := newConfig(t), &process{}
	p.openStores(t, cfg)
	defer func() { require.NoError(t, p.close(t.Context())) }()
	open := func(change func(*config.Config)) error {
		other := cfg
		change(&other)
		tier, err := tiers.Open(t.Context(), other, p.stores, tiers.Options{Log: quiet})
		if err == nil {
			err = tier.Close(t.Context())
		}
		return err
	}
	same := func(*config.Config) {}
	like := store.Commit{Writes: []store.Write{{Edge: op(likes.Set, 1, 1).Edge, Liked: true, Clock: 1, LikedAt: time.Now()}}}
	require.NoError(t, p.stores.All.Commit(t.Context(), like, make([]store.Written, 1)))
	require.ErrorContains(t, open(same), "has likes of tier 1, 2 or 3")
	require.NoError(t, execute(t.Context(), cfg, post(1), "delete from edges"))
	require.NoError(t, open(same))
	require.ErrorContains(t, open(func(c *config.Config) { c.Tier = 3 }), "kept at tier 4")
	require.ErrorContains(t, open(func(c *config.Config) { c.Kafka.Stripes = 2 }), "kafka.stripes 4")
	require.ErrorContains(t, open(func(c *config.Config) { c.Kafka.Topic = "other" }), cfg.Kafka.Topic)
	require.ErrorContains(t, open(func(c *config.Config) { c.Cassandra.Keyspace = "other" }), cfg.Cassandra.Keyspace)
}

// One item is promoted and folded in a loop while new users like it and ten others toggle.
func TestPromotingAndFoldingUnderLoad(t *testing.T) {
	t.Parallel()
	tiertest.Case(t, 59)
	tiertest.Case(t, 63)
	const togglers = 10
	cfg := newConfig(t)
	writer, reader := start(t, cfg, tiers.Options{Serve: true}), start(t, cfg, tiers.Options{Serve: true})
	require.NoError(t, settled(t.Context(), writer, reader))
	var sent, reads, summed atomic.Int64
	var mu sync.Mutex
	var acked []time.Time // of the new users' likes, in order
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	load, failed := errgroup.WithContext(ctx)
	repeat := func(step func(n int) error) {
		load.Go(func() (err error) {
			for n := 0; err == nil && retry.Sleep(failed, 5*time.Millisecond) == nil; n++ {
				err = step(n)
			}
			return err
		})
	}
	var toggled [togglers]bool
	for user := range togglers {
		repeat(func(n int) error {
			toggled[user] = n%2 == 0
			return writer.apply(t.Context(), op(likes.Set+likes.Op(n%2), 1+user, 1))
		})
	}
	repeat(func(int) error {
		err := writer.apply(t.Context(), op(likes.Set, 100+int(sent.Add(1)), 1))
		mu.Lock()
		defer mu.Unlock()
		acked = append(acked, time.Now())
		return err
	})
	repeat(func(int) error {
		c := reader.Service.Counts(t.Context(), likes.Likes, []likes.Item{post(1)}, nil)[0]
		mu.Lock()
		least, _ := slices.BinarySearchFunc(acked, c.AsOf, time.Time.Compare)
		mu.Unlock()
		if most := sent.Load() + togglers; c.Err == nil && (c.N < int64(least) || c.N > most) {
			return fmt.Errorf("read %+v, want %d to %d", c, least, most)
		}
		if reads.Add(1); c.Source == likes.FromCache && store.Sharded(c.Version.N) {
			summed.Add(1)
		}
		return nil
	})
	for round := 0; failed.Err() == nil && (round < longtest.Pick(12, 300) || summed.Load() == 0); round++ {
		require.Less(t, round, 1000, "no count was summed from the cache")
		require.NoError(t, until(ctx, func() error { _, err := writer.Shards.Reshard(ctx, key(1), round%2 == 0); return err }))
		for before := reads.Load(); reads.Load() < before+50 && retry.Sleep(failed, 10*time.Millisecond) == nil; {
			continue
		}
	}
	stop()
	require.NoError(t, load.Wait())
	want := sent.Load()
	for _, liked := range toggled {
		if liked {
			want++
		}
	}
	require.Equal(t, []int64{want}, reader.counts(t, 1))
	require.Empty(t, reader.reconcile(t))
}

func TestPagesOfHasLikedAreKeptWhileTheUserDoesNotWrite(t *testing.T) {
	t.Parallel()
	cfg, ctx := newConfig(t), t.Context()
	var read atomic.Int64
	o := tiers.Options{Serve: true}
	writer := start(t, cfg, o)
	cfg.Data, o.Hooks.Instance.Read = t.TempDir(), func(_ string, from tier3.Reads) { read.Add(int64(from.Miss)) }
	reader := start(t, cfg, o)
	page := make([]likes.Item, 100)
	for i := range page {
		page[i] = post(i + 1)
	}
	liked := func() bool { return reader.Service.Has(ctx, likes.Likes, 7, page, nil)[0].Liked }

	require.NoError(t, until(ctx, func() error {
		liked()
		read.Store(0)
		if err := retry.Sleep(ctx, 10*cfg.Near.Fresh); err != nil || liked() || read.Load() > 0 {
			return errors.Join(err, errors.New("the page is still read from the database"))
		}
		return nil
	}))
	require.NoError(t, writer.apply(ctx, op(likes.Set, 7, 1)))
	require.Eventually(t, liked, patience, 10*time.Millisecond)
}
