package tier4_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/postgres"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

// rangedRegisters also counts scans of ranges, and every read by item.
type rangedRegisters struct{ meteredRegisters }

func (r rangedRegisters) Part(n, of int) store.Registers {
	return meteredRegisters{r.Registers.(*cassandra.Store).Part(n, of), r.meter} //nolint:forcetypeassert // as opened
}

func (r rangedRegisters) ScanItems(ctx context.Context, after store.Key, limit int) ([]store.Key, error) {
	r.meter(edgesRead, limit)
	return r.Registers.ScanItems(ctx, after, limit)
}

func (r rangedRegisters) ByItem(ctx context.Context, k store.Key, after likes.UserID, limit int) ([]store.SlotEdge, bool, error) {
	r.meter(edgesRead, limit)
	return r.Registers.ByItem(ctx, k, after, limit)
}

// latePlanner puts off the rebuild of filters until all aggregators have partitions.
type latePlanner struct {
	*postgres.Store
	topic   string
	members int
}

func (d latePlanner) SampleCounts(ctx context.Context, n int) ([]store.Key, int64, error) {
	leases, err := d.Progress(ctx, d.topic)
	held := map[string]int{}
	for _, l := range leases {
		if held[l.Member]++; l.Member == "" || held[l.Member] > len(leases)/d.members+1 {
			err = likes.ErrUnavailable
		}
	}
	if err != nil {
		return nil, 0, err
	}
	return d.Store.SampleCounts(ctx, n)
}

// storedLike returns the n-th like of fillByUser.
func storedLike(n int) likes.Mutation {
	return op(likes.Set, 1+n/longtest.Pick(20, 500), 1000+n%10_000)
}

// fillByUser stores likes only in user_likes, which scans and has_liked read. One statement for each
// user costs a small fraction of real likes.
func fillByUser(t *testing.T, cfg config.Config, edges int) {
	session := openSession(t, cfg)
	var writers errgroup.Group
	writers.SetLimit(4)
	for from, each := 0, longtest.Pick(20, 500); from < edges; from += each {
		items := make([]int64, each)
		for i := range items {
			items[i] = int64(storedLike(from + i).Edge.Item.ID)
		}
		writers.Go(func() error {
			return until(t.Context(), session.Query("UPDATE user_likes USING TIMESTAMP 1 SET state = 0x000000000000000001 "+
				"WHERE user_id = ? AND counter = 1 AND item_type = 1 AND item_id IN ?", int64(storedLike(from).Edge.User), items).Exec)
		})
	}
	require.NoError(t, writers.Wait())
}

func TestNeitherAStartNorAFirstLikeReadsStoredEdges(t *testing.T) {
	t.Parallel()
	// An aggregator checks that each partition's last 128 records are applied, with two reads for each.
	mostRead := 16 * 128 * 2
	for _, stored := range longtest.Pick([]int{20_000}, []int{1_000_000, 10_000_000}) {
		t.Run(fmt.Sprint(stored), func(t *testing.T) {
			cfg, w, fleet := configWith(t, 1), &work{n: map[string][4]int{}}, make([]*process, longtest.Pick(2, 4))
			cfg.Kafka.Partitions, cfg.Aggregate.Life = 16, 30*time.Second
			cfg.Filter.MinKeys, cfg.Filter.MaxBytes = 20_000_000, stored*10/8 // the filters are full
			fillByUser(t, cfg, stored)
			open := func(instance int) *process {
				count := func(kind string, n int) { w.add(kind, instance, n) }
				return start(t, cfg, tiers.Options{Serve: true}, func(s *tiers.Stores) {
					s.Log, s.Registers = meteredLog{s.Log, count}, rangedRegisters{meteredRegisters{s.Registers, count}}
					s.Databases[0] = latePlanner{s.Databases[0].(*postgres.Store), cfg.Kafka.Topic, len(fleet)} //nolint:forcetypeassert // as opened
				})
			}
			for i := range fleet {
				fleet[i] = open(i)
			}
			began := time.Now()
			require.Eventually(t, func() bool { keys, _ := fleet[0].FilterSize(); return keys > 0 }, 20*patience, 100*time.Millisecond)
			keys, bytes := fleet[0].FilterSize()
			scanned := w.take()[edgesRead]
			t.Logf("the instances scanned %v rows in %v, for filters with %.2f bits an edge", scanned[:len(fleet)], time.Since(began), float64(8*bytes)/float64(keys))
			require.EqualValues(t, stored, keys)
			require.LessOrEqual(t, 8*bytes, 10*keys)
			require.LessOrEqual(t, slices.Max(scanned[:]), stored*14/10/len(fleet))

			requireFewReads(t, fleet[0], w, stored, 100)
			for _, p := range fleet {
				require.NoError(t, p.close(t.Context()))
			}
			w.take()
			fleet = fleet[:1]
			p := open(0)
			views := make([]likes.Mutation, 300) // a partition counts them only after its start; they read no edges
			for i := range views {
				views[i] = likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: post(1 + i)}, Event: likes.NewEventID(time.Now())}
			}
			require.NoError(t, p.apply(t.Context(), views...))
			require.NoError(t, settled(t.Context(), p))
			read := w.take()
			t.Logf("a start read %d rows of Cassandra and %d records of the log", read[edgesRead][0], read[recordsRead][0]-len(views))
			require.LessOrEqual(t, read[edgesRead][0], mostRead)
			mostRead = read[edgesRead][0]
			requireFewReads(t, p, w, stored, 200)
		})
	}
}

// requireFewReads checks that the filters answer for new edges, and never hide a stored one.
func requireFewReads(t *testing.T, p *process, w *work, stored, firstItem int) {
	ctx, tries := t.Context(), longtest.Pick(500, 2000)
	rowsRead := func() int { n := w.take()[edgesRead]; return n[0] + n[1] + n[2] + n[3] }
	ms := make([]likes.Mutation, tries)
	for i := range ms {
		ms[i] = op(likes.Set, 1+i%50, firstItem+i/50)
	}
	require.NoError(t, settled(ctx, p))
	for some := range slices.Chunk(ms, 50) {
		require.NoError(t, p.apply(ctx, some...))
	}
	require.Equal(t, []int64{50}, p.counts(t, firstItem))
	forLikes := rowsRead()
	for n := range tries {
		m := p.Service.Has(ctx, likes.Likes, likes.UserID(1+n), []likes.Item{post(firstItem + 50 + n%50)}, nil)[0]
		require.Equal(t, likes.Membership{Stale: m.Stale}, m)
	}
	forChecks := rowsRead()
	t.Logf("%d first likes read %d rows, and as many negative checks %d", tries, forLikes, forChecks)
	require.LessOrEqual(t, forLikes, tries/10)
	require.LessOrEqual(t, forChecks, tries/20)

	for n := 0; n < stored; n += 1 + 10*stored/tries {
		e := storedLike(n).Edge
		require.True(t, p.Service.Has(ctx, e.Counter, e.User, []likes.Item{e.Item}, nil)[0].Liked, "%v", e)
	}
	require.NoError(t, p.apply(ctx, ms[0]))
	require.Equal(t, []int64{50}, p.counts(t, firstItem), "a like that exists is not counted again")
}
