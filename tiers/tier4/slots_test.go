package tier4_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

// intercepted lets a test act before the mover places a map.
type intercepted struct {
	*postgres.Store
	before func(store.Placing) error
}

func (d intercepted) PlaceSlots(ctx context.Context, p store.Placing) (store.Placed, error) {
	if err := d.before(p); err != nil {
		return store.Placed{}, err
	}
	return d.Store.PlaceSlots(ctx, p)
}

// losable is the first database of a mover whose lock can end without its knowledge.
type losable struct {
	slots.First
	lose func()
}

func (l *losable) LockMove(ctx context.Context) (func(), error) {
	release, err := l.First.LockMove(ctx)
	l.lose = sync.OnceFunc(release)
	return l.lose, err
}

// Slots go back and forth under likes, unlikes and views, between databases that share partitions.
func TestSlotsMoveAlthoughTheMoverStallsOrDies(t *testing.T) {
	t.Parallel()
	const items = 8
	cfg, ctx := newConfig(t), t.Context()
	cfg.Aggregate.Life = 5 * time.Second
	var dbs []*postgres.Store
	var background errgroup.Group
	t.Cleanup(func() { _ = background.Wait() })
	p := start(t, cfg, logWindows(t), func(s *tiers.Stores) {
		for _, db := range s.Databases {
			dbs = append(dbs, db.(*postgres.Store)) //nolint:forcetypeassert // as opened
		}
		follow, run, err := slots.Join(ctx, []store.SlotMaps{dbs[0], dbs[1]}, s.Slots, true, quiet)
		require.NoError(t, err)
		s.Follow = follow
		background.Go(func() error { run(ctx); return nil })
	})
	_, err := p.Shards.Reshard(ctx, key(2), true) // in slot 103
	require.NoError(t, err)

	running, stop := context.WithCancel(ctx)
	defer stop()
	var load errgroup.Group
	rounds := 0
	load.Go(func() (err error) { // each round leaves every item with one more like and view
		for ; err == nil && retry.Sleep(running, 50*time.Millisecond) == nil; rounds++ {
			var ms []likes.Mutation
			for id := 1; id <= items; id++ {
				ms = append(ms, op(likes.Set, 2*rounds+2, id), op(likes.Set, 2*rounds+3, id), op(likes.Clear, 2*rounds+1, id), op(likes.Set, max(2, 2*rounds), id),
					likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: post(id)}, Event: likes.NewEventID(time.Now())})
			}
			err = p.apply(ctx, ms...)
		}
		return err
	})

	want := slots.Want{}
	want.Slots, err = shard.ParseSet("32-127")
	require.NoError(t, err)
	mover := func(first slots.First, before func(store.Placing) error) *slots.Mover {
		return &slots.Mover{
			Databases: []slots.Database{intercepted{dbs[0], before}, intercepted{dbs[1], before}}, First: first,
			Log: p.stores.Log, Topic: cfg.Kafka.Topic, Stripes: cfg.Kafka.Stripes, Settle: time.Millisecond,
		}
	}
	healthy := mover(dbs[0], func(store.Placing) error { return nil })
	move := func(first slots.First, failure error, before func(store.Placing) error) {
		want.Target = 1 - want.Target
		_, err := mover(first, before).Move(ctx, want)
		require.ErrorIs(t, err, failure)
		now := p.Service.Counts(ctx, likes.Likes, []likes.Item{post(2)}, nil)[0].N
		require.NoError(t, until(ctx, func() (err error) {
			if c := p.Service.Counts(ctx, likes.Likes, []likes.Item{post(2)}, nil)[0]; c.N <= now+5 {
				err = fmt.Errorf("counting has not resumed without the command, from %d: %+v, %+v", now, c, p.Behind())
				for _, b := range p.Backends {
					err = errors.Join(err, b.Err())
				}
			}
			return err
		}))
		require.NoError(t, until(ctx, func() error { _, err := healthy.Move(ctx, want); return err }))
	}
	errKilled := errors.New("killed")

	// It stalls after the switch, for longer than a freeze of tier 3 lasts, and dies.
	move(dbs[0], errKilled, func(next store.Placing) error {
		if !next.NewEpoch {
			return nil
		}
		require.NoError(t, execute(ctx, cfg, post(2), "update likectl_slots set changed_at = now() - interval '1 hour'"))
		for target := p.Backends[1]; target.Up(); { // as when windows time out behind the switch
			_ = target.Do(ctx, func(context.Context) error { return likes.ErrUnavailable })
		}
		return errors.Join(retry.Sleep(ctx, 1500*time.Millisecond), errKilled)
	})
	// Its switch arrives after the source has been thawed.
	lock := &losable{First: dbs[0]}
	move(lock, likes.ErrFenced, func(next store.Placing) error {
		if next.LeastEpoch == 0 {
			return nil
		}
		lock.lose()
		return errors.Join(until(ctx, func() error { _, err := healthy.Recover(ctx); return err }), retry.Sleep(ctx, time.Second))
	})
	// It dies before each placing from the freeze on.
	for left := range longtest.Pick(0, 5) {
		frozen := false
		move(dbs[0], errKilled, func(next store.Placing) error {
			if frozen = frozen || len(next.Fence) > 0; frozen {
				left--
			}
			return map[bool]error{true: errKilled}[left < 0]
		})
	}

	stop()
	require.NoError(t, load.Wait())
	require.NoError(t, settled(ctx, p))
	for id := 1; id <= items; id++ {
		require.EqualValues(t, rounds+1, p.Service.Counts(ctx, likes.Likes, []likes.Item{post(id)}, nil)[0].N, "likes of %d", id)
		require.EqualValues(t, rounds, p.Service.Counts(ctx, likes.Views, []likes.Item{post(id)}, nil)[0].N, "views of %d", id)
	}
	audit, err := p.Auditor.Audit(ctx, store.Key{}, 100)
	require.NoError(t, err)
	require.Equal(t, items, audit.Checked, "the old copies are ignored")
	require.Empty(t, audit.Drifts)
	hot, err := p.Shards.Sharded(ctx)
	require.NoError(t, err)
	require.Len(t, hot, 1)
}
