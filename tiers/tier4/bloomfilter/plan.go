package bloomfilter

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// job describes the rebuild of one filter, and is immutable. The new filter gets all edges of its partition, even those
// of other databases, so that it does not depend on a slot map that may be outdated.
type job struct {
	id, database, partition int64
	// epoch and offset are the database's log position when the job was planned. The edge store already held every edge
	// below that offset, so any later scan finds those edges.
	epoch  likes.Epoch
	offset int64
	// length is the number of blocks in the new filter. ranges is the number of parts into which the scan of the edge
	// store is divided.
	length, ranges int64
}

func (j *job) fields() []*int64 {
	return []*int64{&j.id, &j.database, &j.partition, (*int64)(&j.epoch), &j.offset, &j.length, &j.ranges}
}

// plan lists the unfinished jobs that rebuild filters. It is stored in the cache, with one block for each job.
type plan struct {
	header
	jobs []job
}

func (b *Builder) planArray() array { return array{b.config().Cache, b.config().Topic + ":plan"} }

func (b *Builder) readPlan(ctx context.Context) error {
	h, _, err := b.planArray().read(ctx)
	if err != nil || h == b.plan.header {
		return err
	}
	blocks, err := b.planArray().slice(ctx, h, 0, h.length)
	if err != nil {
		return err
	}
	b.plan = plan{header: h}
	for _, block := range blocks {
		var j job
		unpack(block, j.fields())
		// Skip jobs for databases that this process does not know yet.
		if int(j.database) < len(b.Databases) {
			b.plan.jobs = append(b.plan.jobs, j)
		}
	}
	return nil
}

// revisePlan drops the jobs that are finished or outdated, and adds jobs for the filters that need a rebuild.
func (b *Builder) revisePlan(ctx context.Context) error {
	kept, due, unread := b.review(ctx)
	added, err := b.newJobs(ctx, due)
	err = errors.Join(err, unread)
	if len(added) == 0 && len(kept) == len(b.plan.jobs) {
		return err
	}

	for _, j := range b.plan.jobs {
		if !slices.Contains(kept, j) {
			err = errors.Join(err, b.draft(j).discard(ctx))
		}
	}

	jobs := slices.Concat(kept, added)
	next := plan{header{nonce: rand.Int64(), length: int64(len(jobs))}, jobs}
	blocks := make([]store.FilterBlock, 1+len(jobs))
	for i, j := range jobs {
		blocks[i] = pack(j.fields())
	}
	if err := b.planArray().put(ctx, next.header, blocks); err != nil {
		return err
	}
	b.plan = next
	b.Log.Debug("Bloom filters to build", "new", len(added), "unfinished", len(kept))
	return err
}

// review returns the rebuild jobs that are still needed. If a filter is lost or full, it also returns the filters to
// rebuild, grouped by database. Nearly full filters are included, because they would soon need another scan of the edges.
func (b *Builder) review(ctx context.Context) (kept []job, due [][]*view, unread error) {
	planned := map[[2]int]job{}
	for _, j := range b.plan.jobs {
		planned[[2]int{int(j.database), int(j.partition)}] = j
	}

	due = make([][]*view, len(b.Databases))
	needed := false
	longest := b.longest()
	for n, db := range b.Databases {
		now, _, err := b.position(ctx, n)
		views := b.headers(ctx, n)
		later := func(v *view) bool { return max(v.epoch, -v.epoch) > now.epoch }
		if err == nil && slices.ContainsFunc(views, later) { // the database may have just restarted
			now, _, err = b.position(ctx, n)
		}

		for _, v := range views {
			if v.err != nil {
				unread = v.err
			}
			j, running := planned[[2]int{n, v.partition}]
			unknown := err != nil || v.err != nil || !db.Filter().Usable()
			lost := !now.continues(v.partition, v.epoch, v.sure)
			useful := j.id != v.job && now.continues(v.partition, j.epoch, j.offset)
			nearlyFull := v.length < longest && v.keys > v.capacity()*3/4
			switch {
			case running && (unknown || useful):
				kept = append(kept, j)
			case unknown || now.epoch == 0:
			case lost || nearlyFull:
				due[n] = append(due[n], v)
				needed = needed || lost || v.keys > v.capacity()
			}
		}
	}

	if !needed {
		due = nil
	}
	return kept, due, unread
}

// newJobs returns a job for each filter in due. It sizes each new filter for twice the current number of edges.
func (b *Builder) newJobs(ctx context.Context, due [][]*view) (jobs []job, err error) {
	if due == nil {
		return nil, nil
	}
	estimate, err := b.Estimate(ctx)
	if err != nil {
		return nil, err
	}

	partitions := int64(b.config().Layout.Partitions)
	longest := b.longest()
	large := false
	for n, views := range due {
		if len(views) == 0 {
			continue
		}
		epoch, next, err := b.Databases[n].Position(ctx, true)
		if err != nil || epoch == 0 {
			return nil, err
		}
		for _, v := range views {
			room := max(2*v.keys, max(2*estimate, b.MinKeys)/partitions)
			large = large || room*partitions >= b.ShareFrom
			jobs = append(jobs, job{
				id: rand.Int64(), database: int64(n), partition: int64(v.partition), epoch: epoch, offset: next[v.partition],
				length: min(1+room*bitsPerKey/blockBits, longest), ranges: 1,
			})
		}
	}

	// Divide a large scan into ranges, so that all aggregators take part.
	if _, ok := b.Registers.(divisible); ok && large {
		for i := range jobs {
			jobs[i].ranges = partitions
		}
	}
	return jobs, nil
}
