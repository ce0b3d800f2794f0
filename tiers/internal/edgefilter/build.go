package edgefilter

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/shard"
	"likectl/pkg/store"
)

const (
	// checkEvery is the interval between header checks, and leadEvery between leadership checks.
	checkEvery, leadEvery = time.Second, 100 * time.Millisecond
	// scanPage is how many registers a query reads, and logPage how many records a write adds.
	scanPage, logPage = 5000, 2048
	// maxLength keeps a filter at half of Redis's limit for a string.
	maxLength = 256 << 20 / store.BlockSize
)

// Database is a database whose filters a [Builder] maintains.
type Database interface {
	Filter() *Filter
	// Position returns the epoch and all offsets. The epoch is 0 while filters cannot be used. With flush,
	// it also ensures that the registers hold everything below those offsets.
	Position(ctx context.Context, flush bool) (likes.Epoch, []int64, error)
}

// Builder builds the filters of all databases. Running several at once is wasteful but safe.
type Builder struct {
	Databases []Database
	Slots     func() *shard.Map
	Registers store.Registers
	// Estimate returns about how many edges there are.
	Estimate func(context.Context) (int64, error)
	// MinKeys and MaxBytes bound the size of all filters together.
	MinKeys, MaxBytes int64
	Log               *slog.Logger
}

// Run maintains the filters whenever this process leads, until the context ends.
func (b *Builder) Run(ctx context.Context, leads func() bool) {
	for failed := false; retry.Sleep(ctx, leadEvery) == nil; {
		if !leads() {
			continue
		}
		due, unread := b.check(ctx)
		began := time.Now()
		err := errors.Join(b.build(ctx, due), unread)
		if err != nil && !failed && ctx.Err() == nil {
			b.Log.Warn("could not read or build the Bloom filters; will retry, and edges are read from the store meanwhile", "error", err)
		}
		failed = err != nil
		_ = retry.Sleep(ctx, checkEvery+time.Since(began)) // a cache that keeps evicting must not cause constant scans
	}
}

// partitions returns the partitions for which a database needs a filter.
func (b *Builder) partitions(database int) (held []int) {
	layout, home := b.Databases[database].Filter().cfg.Layout, b.Slots()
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
	if f.usable() {
		f.read(ctx, views...)
	}
	return views
}

// Size returns about how many edges the filters have, and their bytes. Both are 0 while one is missing.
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

// longest returns the most blocks that a filter may have.
func (b *Builder) longest() int64 {
	var filters int64
	for n := range b.Databases {
		filters += int64(len(b.partitions(n)))
	}
	return min(max(1, b.MaxBytes/store.BlockSize/max(1, filters)), maxLength)
}

// check lets lagging filters catch up. If a scan is needed, it returns the filters to build, by
// database. These include the nearly full ones, which would soon need another scan.
func (b *Builder) check(ctx context.Context) (due [][]*view, unread error) {
	due, needed, longest := make([][]*view, len(b.Databases)), false, b.longest()
	for n, db := range b.Databases {
		epoch, next, err := db.Position(ctx, false)
		if err != nil || epoch == 0 || !db.Filter().usable() {
			continue // outages are reported elsewhere
		}
		for _, v := range b.headers(ctx, n) {
			if v.err != nil {
				unread = v.err
				continue
			}
			lost := v.epoch != epoch || errors.As(db.Filter().follow(ctx, v, next[v.partition]), new(*store.OutOfLogError))
			if lost || v.length < longest && v.keys > v.capacity()*3/4 {
				due[n], needed = append(due[n], v), needed || lost || v.keys > v.capacity()
			}
		}
	}
	if !needed {
		return nil, unread
	}
	return due, unread
}

// follow advances a filter towards the offset next until it stops making progress. Windows normally do
// this, but an idle partition has none.
func (f *Filter) follow(ctx context.Context, v *view, next int64) (err error) {
	for epoch, before := v.epoch, int64(-1); err == nil && v.epoch == epoch && v.ahead < next && v.sure > before; {
		before = v.sure
		err = f.catchUp(ctx, v, min(next, v.sure+logPage))
	}
	return err
}

// build replaces filters with ones that have room for twice their edges. Each gets all edges of its
// partition, so that its content does not depend on a slot map that may be outdated.
func (b *Builder) build(ctx context.Context, due [][]*view) error {
	if due == nil {
		return nil
	}
	estimate, err := b.Estimate(ctx)
	if err != nil {
		return err
	}
	layout, longest, began := b.Databases[0].Filter().cfg.Layout, b.longest(), time.Now()
	byPartition := make([][]*view, layout.Partitions)
	for n, views := range due {
		if len(views) == 0 {
			continue
		}
		epoch, next, err := b.Databases[n].Position(ctx, true)
		if err != nil || epoch == 0 {
			return err
		}
		for _, v := range views {
			room := max(2*v.keys, max(2*estimate, b.MinKeys)/int64(layout.Partitions))
			at := next[v.partition]
			v.header = header{epoch: epoch, sure: at, ahead: at, nonce: rand.Int64(), length: min(1+room*bitsPerKey/blockBits, longest)}
			v.blocks, byPartition[v.partition] = make([]store.FilterBlock, v.length), append(byPartition[v.partition], v)
		}
	}
	scanned, err := b.scan(ctx, layout, byPartition)
	if err != nil {
		return err
	}
	for n, views := range due {
		f := b.Databases[n].Filter()
		for _, v := range views {
			if err := retry.Do(ctx, func() error { return f.cfg.Cache.PutBlocks(ctx, f.name(v.partition), v.encode(), v.blocks) }); err != nil {
				return err
			}
		}
	}
	b.Log.Debug("Bloom filters built", "filters", len(slices.Concat(due...)), "edges", scanned, "took", time.Since(began))
	return nil
}

// scan adds every register to the filters of its partition.
func (b *Builder) scan(ctx context.Context, layout shard.Layout, byPartition [][]*view) (scanned int, err error) {
	for cursor, more := []byte(nil), true; more; more = cursor != nil {
		var rows []store.SlotEdge
		from := cursor
		if err := retry.Do(ctx, func() (err error) { rows, cursor, err = b.Registers.Scan(ctx, from, scanPage); return err }); err != nil {
			return scanned, err
		}
		for _, r := range rows {
			h := hashOf(r.Edge)
			for _, v := range byPartition[layout.Partition(r.Edge)] {
				h.addTo(&v.blocks[h.block%uint32(v.length)])
				v.keys++
			}
		}
		scanned += len(rows)
	}
	return scanned, nil
}
