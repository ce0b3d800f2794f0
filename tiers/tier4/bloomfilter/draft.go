package bloomfilter

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// A draft is a Bloom filter under construction. Its blocks are followed by one checkpoint for each range of the edge store
// that must be scanned. Blocks and checkpoints are stored in one cache value, so the cache cannot lose bits while keeping
// the checkpoint that covers them. In a draft's header, the ahead field is the number of finished ranges, and the keys
// field is the number of edges in those ranges and from the log. A draft follows the log, because a scan may outlast the
// log's retention.

func (b *Builder) filter(j job) array {
	return array{b.config().Cache, b.Databases[j.database].Filter().name(int(j.partition))}
}

func (b *Builder) draft(j job) array { return array{b.config().Cache, b.filter(j).name + ":draft"} }

// checkpoint records the progress of scanning one range of edges into a draft filter. The write field identifies the
// scan's latest write. The final write sets done to 1.
type checkpoint struct{ write, done int64 }

func (c *checkpoint) fields() []*int64 { return []*int64{&c.write, &c.done} }

// tendDrafts manages the filters under construction (drafts) of the leased partitions. It creates each missing draft, and
// replaces a live filter once its draft is complete.
func (b *Builder) tendDrafts(ctx context.Context, held []int) error {
	for _, j := range b.plan.jobs {
		if slices.Contains(held, int(j.partition)) {
			if err := b.tend(ctx, j); err != nil {
				return err
			}
		}
	}
	return nil
}

// tend creates a job's draft if it is missing, and installs it as the live filter if it is complete.
func (b *Builder) tend(ctx context.Context, j job) error {
	draft := b.draft(j)
	h, _, err := draft.read(ctx)
	scanning := h.job == j.id && h.ahead < j.ranges
	if err != nil || scanning {
		return err
	}
	if live, _, err := b.filter(j).read(ctx); err != nil || live.job == j.id {
		return err
	}

	if h.job != j.id {
		// The existing draft belongs to another job. Do not overwrite it if the list of jobs has changed, since that job
		// may be newer than j.
		if now, _, err := b.planArray().read(ctx); err != nil || now != b.plan.header {
			return err
		}
		empty := header{job: j.id, epoch: j.epoch, sure: j.offset, nonce: rand.Int64()}
		return draft.put(ctx, empty, make([]store.FilterBlock, j.length+j.ranges))
	}

	blocks, err := draft.slice(ctx, h, 0, j.length)
	if err != nil {
		return err
	}
	if h.epoch == 0 { // an earlier release made the draft
		h.epoch, h.sure = j.epoch, j.offset
	}
	h.ahead, h.length = h.sure, j.length
	if err := b.filter(j).put(ctx, h, blocks); err != nil {
		return err
	}
	return draft.discard(ctx)
}

// draftWriter adds one range of the edge store to a filter under construction (a draft). With each write, it stores a
// checkpoint in the draft. Before the next write, it verifies that the checkpoint is still there. This detects writes
// that the cache has lost, so a range is marked as done only if all of its edges are in the draft.
type draftWriter struct {
	job
	array
	checkpointAt uint32
	last         checkpoint
	keys         int64
	pending      []hash
	err          error
}

// load reads the draft's header, the checkpoint of this writer's scan range, and the blocks at the given indexes.
func (w *draftWriter) load(ctx context.Context, at ...uint32) (h header, c checkpoint, blocks []store.FilterBlock, err error) {
	if h, blocks, err = w.read(ctx, append(at, w.checkpointAt)...); err != nil || h.job != w.id {
		return h, c, nil, cmp.Or(err, errChanged)
	}
	unpack(blocks[len(at)], c.fields())
	return h, c, blocks, nil
}

func (w *draftWriter) add(e likes.Edge) {
	h := hashOf(e)
	h.block %= uint32(w.length)
	w.pending = append(w.pending, h)
	w.keys++
}

// flush writes the pending edges to the draft filter. If final is true, it also marks this writer's scan range as done.
func (w *draftWriter) flush(ctx context.Context, final bool) {
	left := w.pending
	slices.SortFunc(left, func(a, b hash) int { return cmp.Compare(a.block, b.block) })
	for more := final || len(left) > 0; more && w.err == nil; more = len(left) > 0 {
		var at []uint32
		n := 0
		for ; n < len(left) && len(at) < tripBlocks; n++ {
			if n == 0 || left[n].block != left[n-1].block {
				at = append(at, left[n].block)
			}
		}
		w.err = w.write(ctx, at, left[:n], final && n == len(left))
		left = left[n:]
	}
	w.pending = w.pending[:0]
}

// write sets the bits of hashes in their blocks. It retries if the writer of another range changed the draft first.
func (w *draftWriter) write(ctx context.Context, at []uint32, hashes []hash, final bool) error {
	const attempts = 50
	next := checkpoint{write: rand.Int64()}
	for attempt := range attempts {
		old, found, blocks, err := w.load(ctx, at...)
		switch {
		case err != nil:
			return err
		case found == next: // an earlier attempt arrived late
			w.last = next
			return nil
		case found != w.last:
			return errChanged
		}

		h := old
		h.nonce = rand.Int64()
		if final {
			next.done = 1
			h.ahead++
			h.keys += w.keys
		}
		changed := map[uint32]*store.FilterBlock{w.checkpointAt: new(pack(next.fields()))}
		for i, position := range at {
			changed[position] = &blocks[i]
		}
		for _, hash := range hashes {
			hash.addTo(changed[hash.block])
		}

		// Write, and read the checkpoint back to see whether the write took effect.
		w.cache.WriteBlocks(ctx, []store.BlockWrite{{Name: w.name, Old: old.encode(), Header: h.encode(), Blocks: changed}})
		if _, found, _, err = w.load(ctx); err != nil || found == next {
			w.last = found
			return err
		}
		if err := retry.Sleep(ctx, time.Duration(attempt+1)*time.Millisecond); err != nil {
			return err
		}
	}
	return errors.New("the cache does not accept writes to a new filter")
}
