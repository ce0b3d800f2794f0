package main

import (
	"context"
	"fmt"
	"iter"
	"time"

	"likectl/benchmarks/process"
	"likectl/benchmarks/runner"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
)

// fewEdges and manyEdges are the numbers of edges in the small store and the large store.
const fewEdges, manyEdges = 1_000_000, 10_000_000

var sizedTiers = []int{1, 3, 4}

func sized(tier, edges int) string { return fmt.Sprintf("size, tier %d with %d edges", tier, edges) }

// size measures whether cost, latency and memory stay flat as the stores grow. It has a part for each tier.
func (l *lab) size() (parts []part) {
	var shared *contents
	for _, tier := range sizedTiers {
		p := part{name: "size", optional: true, rounds: manyRounds, timeout: 15 * time.Minute, about: map[int]string{
			1: "Tier 1 under *batch* and *page*, on databases that were filled directly, with equally many likes for each item.\n" +
				"Both sizes stay up for all rounds, and keep the likes that they are sent. Batches run for half a round, so that the small store stays small.\n" +
				"Memory is the peak of likectl's processes.",
			3: "Tier 3, on the same large database and a new small one.",
			4: "Tier 4, with two keyspaces on one Cassandra, and batches of a whole round.\n" +
				"The sum of all counts is checked, and 200 counts one by one. All preloaded likers of an item are in one stripe.",
		}[tier]}
		both, sizes := &systemGroup{lab: l}, []int{l.scaled(manyEdges), l.scaled(fewEdges)}
		for _, n := range sizes {
			s := l.system(fmt.Sprintf("size%d_%d", tier, n), tier, evenLikes(n))
			both.systems = append(both.systems, s)
		}
		if tier == 3 {
			both.systems[0].contents = shared
		}
		shared = both.systems[0].contents
		length := l.length
		if tier < 4 {
			length = max(time.Second, length/2)
		}
		for i, s := range both.systems {
			p.add(sized(tier, sizes[i]), page, both, s.withMemory(s.pages, l.length))
		}
		for i, s := range both.systems {
			p.add(sized(tier, sizes[i]), batch, both, s.withMemory(s.closedLoop(batch), length))
		}
		parts = append(parts, p)
	}
	return parts
}

// evenLikes returns about n likes, equally many for each item. Each group of 64 items is liked by the same users, and
// these users all belong to one stripe. Cassandra partitions edges by user and by item and stripe, so this data needs
// few partitions and loads quickly.
func evenLikes(n int) iter.Seq[likes.Edge] {
	const block = 64
	stripes := config.Default().Kafka.Stripes
	return func(yield func(likes.Edge) bool) {
		pick, users := runner.SeededPicker(runner.Spread, 1), make([]int64, max(1, n/runner.SpreadItems))
		for item := range int64(runner.SpreadItems) {
			for i := range users {
				for drawn := item%block != 0; !drawn; {
					_, users[i] = pick.Like()
					drawn = shard.Stripe(likes.UserID(users[i]), stripes) == int(item/block)%stripes
				}
				if !yield(edge(1+item, users[i])) {
					return
				}
			}
		}
	}
}

func (s *system) withMemory(run measure, d time.Duration) measure {
	return func(ctx context.Context, _ time.Duration) (runner.Sample, error) {
		got, err := run(ctx, d)
		if err != nil {
			return got, err
		}
		m, err := s.api.metrics(ctx)
		if s.tier >= 4 {
			got.Set("filter_MB", m.sum("likectl_filter_bytes")/1e6)
		}
		got.Set(peakMemory, float64(process.PeakMemory(s.pids[api])+process.PeakMemory(s.pids[aggregator]))/1e6)
		return got, err
	}
}
