package tier3

import (
	"context"
	"errors"
	"testing"
	"time"

	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// nothing takes every window at once, and every put.
type nothing struct {
	Store
	store.SharedCache
	changed []store.Counted
}

func (n *nothing) CommitWindow(_ context.Context, w store.Window) (store.Committed, error) {
	n.changed = n.changed[:0]
	for i := range w.Writes {
		k := store.Key{Counter: w.Writes[i].Edge.Counter, Item: w.Writes[i].Edge.Item}
		if len(n.changed) == 0 || n.changed[len(n.changed)-1].Key != k {
			n.changed = append(n.changed, store.Counted{Key: k, N: 1})
		}
	}
	return store.Committed{Epoch: 1, Applied: len(w.Writes), Changed: n.changed}, nil
}

func (n *nothing) Put(context.Context, store.LeaseID, []store.CacheKey, []store.CacheValue, []error) {
}

// oneLog has partitions and nothing in them.
type oneLog struct{ store.Log }

func (oneLog) Partitions() int { return 64 }
func (oneLog) Read(context.Context, int, int64) (store.LogReader, error) {
	return nil, errors.New("nobody reads")
}

// BenchmarkWindow measures an aggregator's own cost per event, from its record to the put of its counter; database and
// cache take no time.
func BenchmarkWindow(b *testing.B) {
	for name, items := range map[string]int64{"hot": 50, "spread": 100_000} {
		b.Run(name, func(b *testing.B) {
			const size = 4096
			n := &nothing{}
			p := newApplier(0, Database{Store: n}, Backends{Log: oneLog{}, Cache: n, Clock: clock.New(1)}, nil,
				AggregatorConfig{Member: "m", LeaseTTL: time.Second, Lanes: 1, MaxEvents: size, Remembered: time.Hour}, AggregatorHooks{}, omit{})
			l := p.lanes[0]
			for i := range 64 {
				s := &partitionState{partition: i, left: map[store.Key]bool{}, intake: newIntake(p, &p.always, i, 0, l.ready)}
				l.leased = append(l.leased, s)
				l.of[i] = s
			}
			records := make([][]store.Record, 64)
			for i := range int64(size) {
				item := likes.Item{Type: 1, ID: likes.ItemID(1 + i*7919%items)}
				m := likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: likes.UserID(1 + i)}, Fixed: likes.Clock(1 + i), LikedAt: time.Now().UTC()}
				at := shard.Partition(item, 64)
				records[at] = append(records[at], store.Record{Key: appendKey(nil, item), Value: appendEvent(nil, m)})
			}
			next := make([]int64, 64)
			b.ReportAllocs()
			for b.Loop() {
				for i, rs := range records {
					for r := range rs {
						rs[r].Offset = next[i]
						next[i]++
					}
					for from := 0; from < len(rs); from += chunk {
						if err := l.leased[i].intake.take(b.Context(), rs[from:min(from+chunk, len(rs))]); err != nil {
							b.Fatal(err)
						}
					}
				}
				if !l.round(b.Context()) {
					b.Fatal("no window")
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/size, "ns/event")
		})
	}
}
