package bloomfilter

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
)

const (
	// logPage is the maximum number of log records that are added to a lagging filter at a time.
	logPage = 2048
	// maxFollowers is the number of filters that catch up at once after a restart.
	maxFollowers = 8
	// confirmEvery is how often each filter's last window is confirmed from the log. Otherwise the filter of an idle
	// partition would need expired records after a restart.
	confirmEvery = 10 * time.Minute
	// longRebuild is the age from which a rebuild's drafts follow the log. Their writes compete with those of the scan.
	longRebuild = time.Minute
)

var errNoRecords = likes.Errorf(likes.ErrUnavailable, "the log did not deliver its records in time")

// followLog updates the lagging filters and drafts of some partitions from the log. The next call repeats any that fail.
func (b *Builder) followLog(ctx context.Context, held []int) {
	if b.confirmed.IsZero() {
		b.confirmed = time.Now()
	}
	confirm := time.Since(b.confirmed) >= confirmEvery
	if confirm {
		b.confirmed = time.Now()
	}
	if len(b.plan.jobs) == 0 {
		b.idle = time.Now()
	}
	var all errgroup.Group
	all.SetLimit(maxFollowers)
	for database := range b.Databases {
		for _, f := range b.followers(ctx, database, held) {
			switch {
			case f.at.epoch != f.epoch: // a restart affects all filters, and reads go to the edge store until they are back
				all.Go(func() error { return f.run(ctx) })
			case confirm || f.draft || f.at.ahead < f.next:
				_ = f.run(ctx)
			}
		}
	}
	_ = all.Wait() // outages are reported elsewhere
	b.followed = time.Now()
}

// followers returns those of a database's filters and drafts that the log can keep current.
func (b *Builder) followers(ctx context.Context, database int, held []int) (usable []*follower) {
	layout, home := b.config().Layout, b.Slots()
	held = slices.DeleteFunc(slices.Clone(held), func(p int) bool { return !layout.Holds(home, database, p) })
	if len(held) == 0 {
		return nil
	}
	now, next, err := b.position(ctx, database)
	if err != nil || now.epoch == 0 {
		return nil
	}
	for _, f := range slices.Concat(b.liveFilters(ctx, database, held), b.drafts(ctx, database, held)) {
		if !now.continues(f.partition, f.at.epoch, f.at.sure) {
			continue
		}
		f.log = b.config().Log
		f.epoch, f.next = now.epoch, next[f.partition]
		if f.at.epoch != now.epoch {
			f.logEnd, err = now.logEnd(ctx, f.log, f.partition)
			if err != nil {
				return nil
			}
		}
		usable = append(usable, f)
	}
	return usable
}

func (b *Builder) liveFilters(ctx context.Context, database int, partitions []int) []*follower {
	f := b.Databases[database].Filter()
	views := f.viewsOf(partitions, nil)
	f.read(ctx, views...)
	all := make([]*follower, len(views))
	for i, v := range views {
		all[i] = &follower{array: array{f.cfg.Cache, f.name(v.partition)}, partition: v.partition, length: v.length, at: v.header}
	}
	return all
}

func (b *Builder) drafts(ctx context.Context, database int, partitions []int) (all []*follower) {
	if time.Since(b.idle) < longRebuild {
		return nil
	}
	for _, j := range b.plan.jobs {
		if int(j.database) != database || !slices.Contains(partitions, int(j.partition)) {
			continue
		}
		h, _, err := b.draft(j).read(ctx)
		if err != nil {
			break
		}
		if h.job == j.id {
			all = append(all, &follower{array: b.draft(j), draft: true, partition: int(j.partition), length: j.length, at: h})
		}
	}
	return all
}

// follower brings one filter or draft to its database's position.
type follower struct {
	array
	draft     bool
	partition int
	length    int64
	at        header // as last read

	log    store.Log
	epoch  likes.Epoch
	next   int64
	logEnd int64 // see [lineage.logEnd]; set only if the filter lacks the epoch
}

// run adds pages of the log until none is left. A filter is marked as lost if the log no longer has its records.
func (f *follower) run(ctx context.Context) error {
	for {
		goal, readTo := f.nextPage()
		if goal == f.at {
			return nil
		}
		hashes, err := loggedHashes(ctx, f.log, f.partition, f.at.sure, readTo)
		if errors.As(err, new(*store.OutOfLogError)) && !f.draft {
			lost := f.at
			lost.epoch = 0
			return f.write(ctx, lost, nil)
		}
		if err != nil {
			return err
		}
		if err := f.write(ctx, goal, hashes); err != nil {
			return err
		}
	}
}

// nextPage returns the filter's next position, and the offset below which it needs all records for that.
func (f *follower) nextPage() (goal header, readTo int64) {
	pageEnd := f.at.sure + logPage
	goal = f.at
	goal.sure = max(f.at.sure, min(f.next, pageEnd))
	if f.logEnd > pageEnd {
		goal.epoch = -f.epoch
		return goal, goal.sure
	}
	goal.epoch = f.epoch
	return goal, max(goal.sure, f.logEnd)
}

// write adds edges and sets the position, atomically. It returns errChanged if another write came first.
func (f *follower) write(ctx context.Context, goal header, hashes []hash) error {
	at := make([]uint32, len(hashes))
	for i, h := range hashes {
		at[i] = h.block % uint32(f.length)
	}
	old, blocks, err := f.read(ctx, at...)
	if err != nil {
		return err
	}
	if !old.samePosition(f.at) {
		return errChanged
	}
	changed, added := addAll(hashes, blocks, f.length)
	h := old
	h.epoch, h.sure = goal.epoch, goal.sure
	h.keys += added
	h.nonce = rand.Int64()
	if !f.draft {
		h.ahead = h.sure
	}
	f.cache.WriteBlocks(ctx, []store.BlockWrite{{Name: f.name, Old: old.encode(), Header: h.encode(), Blocks: changed}})
	f.at, _, err = f.read(ctx)
	if err == nil && !f.at.samePosition(goal) {
		return errChanged
	}
	return err
}

func loggedHashes(ctx context.Context, log store.Log, partition int, from, to int64) (hashes []hash, err error) {
	err = Logged(ctx, log, partition, from, to, func(m likes.Mutation) { hashes = append(hashes, hashOf(m.Edge)) })
	return hashes, err
}

// Logged visits a partition's likes and unlikes in the range [from, to).
func Logged(ctx context.Context, log store.Log, partition int, from, to int64, visit func(likes.Mutation)) error {
	if from >= to {
		return nil
	}
	reader, err := log.Read(ctx, partition, from)
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }() // closing a reader cannot lose data
	for from < to {
		records, _, err := reader.Next(ctx)
		if err != nil {
			return err
		}
		if len(records) == 0 {
			return errNoRecords
		}
		for _, r := range records {
			if r.Offset >= to {
				break
			}
			if e, err := logrecord.Parse(r.Value); err == nil && e.Op != likes.Add { // an unreadable record is never applied
				visit(e.Mutation)
			}
		}
		from = records[len(records)-1].Offset + 1
	}
	return nil
}
