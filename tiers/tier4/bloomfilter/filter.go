// Package bloomfilter keeps Bloom filters of all edges in the shared cache, one for each database and log partition.
// When a filter rules out an edge, neither requests nor aggregators need to read that edge from Cassandra.
//
// The cache may lose writes. Each filter therefore has a header that states how current the filter is, as a database
// epoch and a log offset. The header and the filter's bits change atomically. A reader compares the header with the
// database's own epoch and offset. A missing or outdated filter rules out no edges.
//
//   - A partition's aggregator adds a window's edges before it commits them (window.go).
//   - A filter that has missed windows catches up from the log (follow.go), also after a restart of its database
//     (restart.go).
//   - Filters that are lost, full, or outdated in another way are rebuilt. One aggregator makes a list of these filters
//     (plan.go). All aggregators then scan the edge store and fill new filters, called drafts (scan.go). A complete draft
//     replaces the old filter (draft.go).
package bloomfilter

import (
	"context"
	"fmt"
	"sync"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// Config is the same for the filters of all databases.
type Config struct {
	Topic  string
	Layout shard.Layout
	Log    store.Log
	Cache  store.BlockCache
	// Breaker is the cache's circuit breaker. Filters are not used while the breaker is open. Failed filter requests are not
	// reported to the breaker, because one failed node must not open it for the whole Redis cluster.
	Breaker breaker.Breaker
}

// Filter holds the Bloom filters of one database. It is safe for concurrent use. A nil Filter never rules out an edge.
type Filter struct {
	cfg    Config
	prefix string

	mu sync.Mutex
	// committed maps each partition to the filter header that this process wrote for the partition's last committed
	// window.
	committed map[int]header
	// lengths holds the number of blocks that each partition's filter had when it was last read.
	lengths sync.Map
}

// New returns the filters of the database with the given number.
func New(database int, cfg Config) *Filter {
	cfg.Breaker = breaker.OrTrusted(cfg.Breaker)
	return &Filter{cfg: cfg, prefix: fmt.Sprintf("%s:%d:", cfg.Topic, database), committed: map[int]header{}}
}

func (f *Filter) name(partition int) string { return fmt.Sprint(f.prefix, partition) }

// Usable reports whether there is a filter, and its Redis is up.
func (f *Filter) Usable() bool { return f != nil && f.cfg.Breaker.Up() }

// Answer is the result of looking up an edge in a Bloom filter. The zero Answer means that the edge may exist.
type Answer struct {
	epoch likes.Epoch
	below int64
}

// Lacks reports whether the edge was missing from the filter, even if the filter was outdated.
func (a Answer) Lacks() bool { return a.epoch != 0 }

// Absent reports whether the edge is certainly not stored. The caller passes the database's epoch, and the offset up to
// which the database has applied the edge's partition.
func (a Answer) Absent(epoch likes.Epoch, next int64) bool {
	return a.Lacks() && a.epoch == epoch && a.below >= next
}

// Lookup checks the edges against their filters in one round trip, and returns an Answer for each edge.
func (f *Filter) Lookup(ctx context.Context, edges []likes.Edge) []Answer {
	out := make([]Answer, len(edges))
	if !f.Usable() {
		return out
	}
	views := f.viewsOf(nil, edges)
	f.read(ctx, views...)
	for _, v := range views {
		for n := range v.blocks {
			if !v.hashes[n].in(&v.blocks[n]) {
				out[v.at[n]] = Answer{v.epoch, v.ahead}
			}
		}
	}
	return out
}

// view is a partial copy of one partition's Bloom filter. It holds the filter's header and the blocks needed to look up
// some edges.
type view struct {
	partition int
	hashes    []hash
	at        []int // for each hash, the index of its edge in the caller's slice

	header
	blocks []store.FilterBlock // the filter block for each hash; empty until the filter is read
	err    error
}

// viewsOf returns a view for each of the given partitions, followed by a view for each other partition that has one of the
// edges. It does not read from the cache.
func (f *Filter) viewsOf(partitions []int, edges []likes.Edge) (views []*view) {
	known := map[int]*view{}
	of := func(p int) *view {
		if known[p] == nil {
			known[p] = &view{partition: p}
			views = append(views, known[p])
		}
		return known[p]
	}
	for _, p := range partitions {
		of(p)
	}
	for i, e := range edges {
		v := of(f.cfg.Layout.Partition(e))
		v.hashes, v.at = append(v.hashes, hashOf(e)), append(v.at, i)
	}
	return views
}

func (f *Filter) read(ctx context.Context, views ...*view) {
	reads := make([]store.BlockRead, len(views))
	for i, v := range views {
		length, _ := f.lengths.Load(v.partition)
		reads[i] = store.BlockRead{Name: f.name(v.partition), At: make([]uint32, len(v.hashes))}
		reads[i].Length, _ = length.(uint32)
		for n, h := range v.hashes {
			reads[i].At[n] = h.block
		}
	}
	f.cfg.Cache.ReadBlocks(ctx, reads)
	var resized []*view
	for i, v := range views {
		v.header, v.blocks, v.err = parseHeader(reads[i].Header), reads[i].Blocks, reads[i].Err
		if length := uint32(v.length); v.err == nil && length != reads[i].Length {
			if f.lengths.Store(v.partition, length); reads[i].Length != 0 && len(v.blocks) > 0 {
				resized = append(resized, v)
			}
		}
	}
	if len(resized) > 0 { // the blocks came from the wrong places
		f.read(ctx, resized...)
	}
}
