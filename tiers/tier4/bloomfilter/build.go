package bloomfilter

import (
	"context"
	"errors"
	"log/slog"
	"math/bits"
	"slices"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

const (
	// checkEvery is the pause between two maintenance steps. leaseEvery is how often a builder without partitions
	// checks whether it has acquired any.
	checkEvery, leaseEvery = time.Second, 100 * time.Millisecond
	// maxLength is the maximum number of blocks in a filter. It amounts to half of Redis's size limit for a string.
	maxLength = 256 << 20 / store.BlockSize
)

// Database is a database whose filters a [Builder] maintains.
type Database interface {
	Filter() *Filter
	// Position returns the database's epoch and the applied offset of each partition. The epoch is 0 while filters
	// cannot be used. If flush is set, Position also ensures that the edge store has every write below those offsets.
	Position(ctx context.Context, flush bool) (likes.Epoch, []int64, error)
	// Restarts returns the restarts and failovers that have led to an epoch.
	Restarts(ctx context.Context, epoch likes.Epoch) (Restarts, error)
}

// Builder does one aggregator's part of maintaining the Bloom filters of all databases. The aggregator that leases
// partition n maintains that partition's filters.
//
// Rebuilding a filter requires a scan of the edge store. A large scan is divided into numbered ranges, and the aggregator
// that leases partition n scans range n. If two aggregators work on the same partition, they waste work but do no harm.
type Builder struct {
	Databases []Database
	Slots     func() *shard.Map
	Registers store.Registers
	// Estimate returns about how many edges there are.
	Estimate func(context.Context) (int64, error)
	// MinKeys and MaxBytes bound the size of all filters together.
	MinKeys, MaxBytes int64
	// ShareFrom is the size at which the aggregators start to divide the work of a rebuild among themselves. The size is
	// the total capacity of all filters, in edges.
	ShareFrom int64
	Log       *slog.Logger

	plan     plan      // the unfinished rebuild jobs, as last read from the cache
	lineages []lineage // by database
	// followed and confirmed are when the filters last followed the log, and had their last windows confirmed.
	followed, confirmed time.Time
	idle                time.Time // when no rebuild was last seen running
}

// Run maintains the filters of the partitions that this process holds, until the context ends.
func (b *Builder) Run(ctx context.Context, held func() []int) {
	job := lifecycle.Job{
		Name:    "Bloom filters",
		Warning: "could not read or build the Bloom filters; will retry, and edges are read from the store meanwhile",
		Log:     b.Log,
	}
	for retry.Sleep(ctx, leaseEvery) == nil {
		if len(held()) == 0 {
			continue
		}
		began := time.Now()
		job.Report(ctx, b.step(ctx, held))
		_ = retry.Sleep(ctx, checkEvery+min(time.Since(began), time.Minute))
	}
}

// step does all the maintenance that is possible without waiting for another process.
func (b *Builder) step(ctx context.Context, held func() []int) error {
	if !b.Databases[0].Filter().Usable() {
		return nil // outages are reported elsewhere
	}
	b.followLog(ctx, held())
	err := b.readPlan(ctx)
	if err != nil {
		return err
	}
	if slices.Contains(held(), 0) {
		err = b.revisePlan(ctx)
	}
	return errors.Join(err, b.tendDrafts(ctx, held()), b.scanRanges(ctx, held), b.tendDrafts(ctx, held()))
}

func (b *Builder) config() *Config { return &b.Databases[0].Filter().cfg }

// partitions returns the partitions for which a database needs a filter.
func (b *Builder) partitions(database int) (held []int) {
	layout, home := b.config().Layout, b.Slots()
	for p := range layout.Partitions {
		if layout.Holds(home, database, p) {
			held = append(held, p)
		}
	}
	return held
}

func (b *Builder) headers(ctx context.Context, database int) []*view {
	f := b.Databases[database].Filter()
	views := f.viewsOf(b.partitions(database), nil)
	if f.Usable() {
		f.read(ctx, views...)
	}
	return views
}

// Size returns the approximate number of edges in all filters, and the filters' size in bytes. It returns 0, 0 if any
// filter is missing.
func (b *Builder) Size(ctx context.Context) (keys, bytes int64) {
	for n := range b.Databases {
		for _, v := range b.headers(ctx, n) {
			if v.epoch == 0 {
				return 0, 0
			}
			keys, bytes = keys+v.keys, bytes+v.length*store.BlockSize
		}
	}
	return keys, bytes
}

// longest returns the maximum number of blocks in one filter.
func (b *Builder) longest() int64 {
	var filters int64
	for n := range b.Databases {
		filters += int64(len(b.partitions(n)))
	}
	// Redis's allocator rounds a size up to three significant bits, so round down to such a size. Two blocks are left for
	// the filter's header and Redis's own.
	blocks := b.MaxBytes / store.BlockSize / max(1, filters)
	low := max(0, bits.Len64(uint64(blocks))-3)
	return min(max(1, blocks>>low<<low-2), maxLength)
}
