package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gocql/gocql"
	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/bench"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/shard"
)

// session connects to the system's keyspace.
func (s *system) session() (*gocql.Session, error) {
	cluster := gocql.NewCluster(s.cassandra.Addr())
	cluster.Keyspace, cluster.Timeout, cluster.Consistency, cluster.DisableInitialHostLookup = s.name, time.Minute, gocql.One, true
	return cluster.CreateSession()
}

// putEdges writes the initial edges to Cassandra and their counts to Postgres, for tiers 4 and 5.
func (s *system) putEdges(ctx context.Context) (n int64, err error) {
	session, err := s.session()
	if err != nil {
		return 0, err
	}
	defer session.Close()
	commitLog := func(on bool) error {
		return session.Query(fmt.Sprintf("ALTER KEYSPACE %s WITH durable_writes = %t", s.name, on)).WithContext(ctx).Exec()
	}
	if err := commitLog(false); err != nil {
		return 0, err
	}
	writers, writing := errgroup.WithContext(ctx)
	writers.SetLimit(3)
	counts, chunk := map[int64]int64{}, []likes.Edge(nil)
	flush := func() {
		edges := chunk
		writers.Go(func() error { return insertEdges(writing, session, edges) })
		chunk = nil
	}
	for e := range s.preload {
		counts[int64(e.Item.ID)]++
		if n, chunk = n+1, append(chunk, e); len(chunk) == 25_600 {
			flush()
		}
	}
	flush()
	if err := errors.Join(writers.Wait(), commitLog(true)); err != nil {
		return 0, err
	}
	if err := copyCounts(ctx, s.pools[0], "edge_counts", counts, []string{"counter", "item_type", "shard", "changes"}, 1, 1, 0, 1); err != nil {
		return 0, err
	}
	return n, s.waitCompacted(ctx)
}

// waitCompacted waits until Cassandra is nearly idle, which shows that its compactions have finished. Below tier 4, it
// returns at once.
func (s *system) waitCompacted(ctx context.Context) error {
	if s.tier < 4 {
		return nil
	}
	return eventually(ctx, "Cassandra has finished compacting", 0, func() (bool, error) {
		const watched = 500 * time.Millisecond
		before := bench.CPU(s.pids[edgeStore])
		err := retry.Sleep(ctx, watched)
		return bench.CPU(s.pids[edgeStore])-before < watched/10, err
	})
}

// insertEdges writes edges to item_likes and user_likes in unlogged batches. It keeps the rows of a partition together.
func insertEdges(ctx context.Context, session *gocql.Session, edges []likes.Edge) error {
	stripes, state := config.Default().Kafka.Stripes, binary.BigEndian.AppendUint64([]byte{0}, uint64(preloaded.LikedAt.UnixMicro()))
	insert := func(key func(likes.Edge) int64, row func(*gocql.Batch, likes.Edge)) error {
		slices.SortFunc(edges, func(a, b likes.Edge) int { return cmp.Compare(key(a), key(b)) })
		for rows := range slices.Chunk(edges, 256) { // stay below Cassandra's batch size limit of 50 kB
			b := session.NewBatch(gocql.UnloggedBatch).WithTimestamp(int64(preloaded.Clock)).WithContext(ctx)
			for _, e := range rows {
				row(b, e)
			}
			if err := session.ExecuteBatch(b); err != nil {
				return err
			}
		}
		return nil
	}
	return errors.Join(insert(func(e likes.Edge) int64 { return int64(e.Item.ID) }, func(b *gocql.Batch, e likes.Edge) {
		b.Query("INSERT INTO item_likes (counter, item_type, item_id, user_id, state, stripe) VALUES (1, 1, ?, ?, ?, ?)",
			int64(e.Item.ID), int64(e.User), state, shard.Stripe(e.User, stripes))
	}), insert(func(e likes.Edge) int64 { return int64(e.User) }, func(b *gocql.Batch, e likes.Edge) {
		b.Query("INSERT INTO user_likes (counter, item_type, item_id, user_id, state) VALUES (1, 1, ?, ?, ?)", int64(e.Item.ID), int64(e.User), state)
	}))
}

// scanEdges returns the number of edges in Cassandra for each item. Every edge is a like, because the benchmark sends
// no unlikes.
func (s *system) scanEdges(ctx context.Context) (map[int64]int64, error) {
	session, err := s.session()
	if err != nil {
		return nil, err
	}
	defer session.Close()
	edges, rows := map[int64]int64{}, session.Query("SELECT item_id FROM user_likes").WithContext(ctx).Iter()
	for item := int64(0); rows.Scan(&item); {
		edges[item]++
	}
	return edges, rows.Close()
}
