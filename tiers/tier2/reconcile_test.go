package tier2_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// TestReconcileInALoop silently corrupts counters in the database and the cache, under traffic and continuous
// reconciling. At the end, every instance's counts must equal the edges.
func TestReconcileInALoop(t *testing.T) {
	const items, rounds, sets = 12, 40, 10
	writers, rate := longtest.Pick(20, 100), longtest.Pick(200, 2000)
	all := open(t, 3, containers.SharedPostgres(t), containers.SharedRedisCluster(t))
	f := &falsifier{t: t, all: all, dsn: all[0].dsn}
	keys := make([]store.Key, items)
	for i := range keys {
		keys[i] = store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(i + 1)}}
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var writes atomic.Int64
	errs := make(chan error, writers+1)
	for w := range writers {
		running.Go(func() {
			errs <- load(ctx, all, keys, w, rate/writers, &writes)
		})
	}
	var drifts, wrong atomic.Int64
	running.Go(func() {
		errs <- func() error {
			for ctx.Err() == nil {
				walk, err := reconcile.New(all[0].db, reconcile.Config{Keys: keys, PerSecond: reconcile.MaxPerSecond}, func(f reconcile.Found) error {
					drifts.Add(1)
					if !f.Repaired {
						return fmt.Errorf("%v was not repaired", f)
					}
					return nil
				})
				if err != nil {
					return err
				}
				if _, err := walk.Run(t.Context()); err != nil {
					return err
				}
				n, err := compare(t.Context(), all[0], keys)
				if err != nil {
					return err
				}
				wrong.Add(int64(n))
			}
			return nil
		}()
	})
	began := time.Now()
	done := 0
	// Likes may fix an entry before a slow scan reaches it, which takes more rounds.
	for ; done < sets*rounds && (drifts.Load() == 0 || wrong.Load() == 0 || done == 0); done += rounds {
		for round := range rounds {
			f.falsify(done+round, keys[round%items])
		}
	}
	took := time.Since(began)
	stop()
	running.Wait()
	close(errs)
	for err := range errs {
		require.NoError(t, err)
	}
	require.NoError(t, settle(t.Context(), all))
	last, err := reconcile.New(all[0].db, reconcile.Config{Keys: keys, PerSecond: reconcile.MaxPerSecond}, func(reconcile.Found) error { return nil })
	require.NoError(t, err)
	_, err = last.Run(t.Context())
	require.NoError(t, err)
	_, err = compare(t.Context(), all[0], keys)
	require.NoError(t, err)
	require.NoError(t, settle(t.Context(), all))
	for _, k := range keys {
		edges, err := f.edges(k)
		require.NoError(t, err)
		for n, p := range all {
			c, err := tiertest.ReadCounts(t.Context(), p, k.Counter, k.Item)
			require.NoError(t, err)
			require.Equal(t, edges, c[0].N, "%v on instance %d", k, n)
		}
	}
	t.Logf("%d falsifications in %v under %.0f likes/s; %d drifts of counters and %d wrong values of the cache were found",
		done, took.Round(time.Millisecond), float64(writes.Load())/took.Seconds(), drifts.Load(), wrong.Load())
	require.Positive(t, drifts.Load())
	require.Positive(t, wrong.Load())
}

// compare repairs the cache, and retries if a busy cache rejects some repairs.
func compare(ctx context.Context, p *process, keys []store.Key) (wrong int, err error) {
	err = retry.Do(ctx, func() error {
		sum, err := p.Compare(ctx, keys, false)
		wrong += len(sum.Wrong)
		return err
	})
	return wrong, err
}

// load likes and unlikes at the given rate.
func load(ctx context.Context, all []*process, keys []store.Key, writer, rate int, writes *atomic.Int64) error {
	rng := rand.New(rand.NewPCG(1, uint64(writer)))
	tick := time.NewTicker(time.Second / time.Duration(rate))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		k := keys[rng.IntN(len(keys))]
		op := likes.Set
		if rng.IntN(3) == 0 {
			op = likes.Clear
		}
		e := likes.Edge{Counter: k.Counter, Item: k.Item, User: likes.UserID(1 + writer*1000 + rng.IntN(200))}
		if r := all[writer%len(all)].Apply(context.WithoutCancel(ctx), []likes.Mutation{{Op: op, Edge: e}})[0]; r.Err != nil && !retry.Temporary(r.Err) {
			return r.Err
		}
		writes.Add(1)
	}
}

// falsifier corrupts data on purpose.
type falsifier struct {
	t   *testing.T
	all []*process
	dsn string
}

func (f *falsifier) exec(sql string, k store.Key) {
	f.t.Helper()
	conn, err := pgx.Connect(f.t.Context(), f.dsn)
	require.NoError(f.t, err)
	defer func() { _ = conn.Close(context.WithoutCancel(f.t.Context())) }()
	_, err = conn.Exec(f.t.Context(), sql, int64(k.Item.ID))
	require.NoError(f.t, err)
}

func (f *falsifier) edges(k store.Key) (n int64, err error) {
	conn, err := pgx.Connect(f.t.Context(), f.dsn)
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(f.t.Context())) }()
	err = conn.QueryRow(f.t.Context(), "select count(*) from edges where counter = 1 and item_type = 1 and item_id = $1 and liked", int64(k.Item.ID)).Scan(&n)
	return n, err
}

// falsify does one of the ways to an item.
func (f *falsifier) falsify(round int, k store.Key) {
	f.t.Helper()
	cells, key := f.all[round%len(f.all)].cells, []store.CacheKey{{Counter: k.Counter, Item: k.Item}}
	put := func(change func(v *store.CacheValue)) {
		var v [1]store.CacheValue
		require.NoError(f.t, f.all[0].db.State(f.t.Context(), key, v[:]))
		change(&v[0])
		errs := make([]error, 1)
		id := store.LeaseID{1, byte(round)}
		require.NoError(f.t, retry.Do(f.t.Context(), func() error {
			cells.TakeLeases(f.t.Context(), id, key, errs) // as if it were a writer's
			cells.Put(f.t.Context(), id, key, v[:], errs)
			return errs[0]
		}))
	}
	switch round % 8 {
	case 0:
		f.exec("update counters set count = count + 7 where item_id = $1", k)
	case 1:
		f.exec("update counters set count = 0 where item_id = $1", k)
	case 2:
		f.exec("delete from counters where item_id = $1", k)
	case 3:
		f.exec("delete from edges where item_id = $1 and user_id < 1100", k)
	case 4: // a number that was never true, and newer than all
		put(func(v *store.CacheValue) { v.N, v.Version = 1_000_000, v.Version+1_000_000 })
	case 5: // as new as the truth
		put(func(v *store.CacheValue) { v.N += 3 })
	case 6: // the dirty rows are lost
		f.exec("delete from cache_dirty where $1 > 0", k)
	case 7:
		errs := make([]error, 1)
		require.NoError(f.t, retry.Do(f.t.Context(), func() error {
			cells.Drop(f.t.Context(), key, errs)
			return errs[0]
		}))
	}
	// Traffic goes on for a while between one and the next.
	timer := time.NewTimer(50 * time.Millisecond)
	defer timer.Stop()
	<-timer.C
}
