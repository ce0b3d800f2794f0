package tier4

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/tier4/bloomfilter"
)

const (
	// censusRounds limits the updates of one census, and censusPauses the attempts at its last update.
	censusRounds, censusPauses = 30, 3
	// A census tries its last update only after one that reread fewer than censusTail edges, so that the pause is brief.
	censusTail = 2000
)

// errCensusVoid means that edges may have changed without a record in the part of the log that a census has read.
var errCensusVoid = errors.New("the log does not name all changed edges")

// census recounts a counter that is too large to be read while commits are blocked:
//
//  1. It scans the likers once, under traffic.
//  2. It updates the result by rereading the edges that the log has named since. Edges change only through the log.
//  3. Once an update is small, it does a last one while commits are blocked.
type census struct {
	ledger     *Ledger
	log        store.Log
	key        store.Key
	partitions []int

	epoch likes.Epoch
	next  []int64 // for each partition, the offset below which all changes are included
	// scanned has the likers that the scan found, in order. changed has the states that updates found later.
	scanned []likes.UserID
	changed map[likes.UserID]bool

	result  store.Drift
	version int64 // of result.Stored
}

// AuditBusy compares a counter that [Store.AuditItem] has reported as busy. It takes 8 bytes of memory for each like.
func (s *Store) AuditBusy(ctx context.Context, k store.Key) (_ store.Drift, compared bool, _ error) {
	c, err := s.Of(k.Item).recountByCensus(ctx, s.log, k, false)
	return c.Drift, c.stable, err
}

// recountByCensus recounts a busy counter of any size. If repair is true, it stores the new count. The result is not stable if
// the census is void or cannot catch up with the changes.
func (l *Ledger) recountByCensus(ctx context.Context, log store.Log, k store.Key, repair bool) (recounted, error) {
	c := &census{ledger: l, log: log, key: k, changed: map[likes.UserID]bool{}}
	for stripe := range l.cfg.Layout.Stripes {
		c.partitions = append(c.partitions, l.cfg.Layout.At(k.Item, stripe))
	}

	exact, err := c.run(ctx, repair)
	if errors.Is(err, errCensusVoid) {
		err = nil
	}
	return recounted{Drift: c.result, epoch: c.epoch, version: c.version, stable: exact}, err
}

// run does the steps of the census, and reports whether the result is exact.
func (c *census) run(ctx context.Context, repair bool) (exact bool, _ error) {
	if err := c.scan(ctx); err != nil {
		return false, err
	}

	for round, pauses := 0, 0; round < censusRounds && pauses < censusPauses; round++ {
		changes, err := c.update(ctx)
		if err != nil {
			return false, err
		}
		if changes >= censusTail {
			continue
		}

		pauses++
		exact, err = c.finish(ctx, repair)
		if exact || err != nil {
			return exact, err
		}
	}
	return false, nil
}

// snapshot reads the counter together with its partitions' offsets and redo records.
func (c *census) snapshot(ctx context.Context) (store.CountSnapshot, error) {
	return c.ledger.ReadCounts(ctx, store.CountQuery{Topic: c.ledger.cfg.Topic, Keys: []store.Key{c.key}, Partitions: c.partitions, Redo: true})
}

// scan reads all likers from the edge store. The result includes every change below the offsets in c.next.
func (c *census) scan(ctx context.Context) error {
	snap, err := c.snapshot(ctx)
	if err != nil {
		return err
	}
	c.next = snap.Next
	c.epoch = c.ledger.filterEpoch(&snap)
	if c.epoch == 0 { // another topic may change edges
		return errCensusVoid
	}
	if err := c.ledger.writeRedo(ctx, snap.Redo); err != nil {
		return err
	}

	for after, more := likes.UserID(0), true; more; {
		var rows []store.SlotEdge
		rows, more, err = c.ledger.byItem(ctx, c.key, after, store.MaxWalk)
		if err != nil {
			return err
		}
		for _, r := range rows {
			after = r.User
			if r.Liked {
				c.scanned = append(c.scanned, r.User)
			}
		}
	}
	c.result = store.Drift{Key: c.key, Edges: int64(len(c.scanned))}
	return nil
}

// finish does an update while commits are blocked, so that its result is exact. It reports whether that ended in time.
func (c *census) finish(ctx context.Context, repair bool) (exact bool, err error) {
	err = c.ledger.Reshape(ctx, c.key, func(s *store.Shape) (bool, error) {
		brief, cancel := context.WithTimeout(store.Passing(ctx), maxPause)
		defer cancel()
		_, failure := c.update(brief) // if the failure persists, the next update reports it
		exact = failure == nil

		c.result.Stored = s.N
		c.result.Missing = s.Version == 0
		c.version = s.Version
		s.N = c.result.Edges
		return repair && exact, nil
	})
	return exact, err
}

// update rereads the edges of the records that were applied since the last update, and returns their number.
func (c *census) update(ctx context.Context) (int, error) {
	snap, err := c.snapshot(ctx)
	if err != nil {
		return 0, err
	}
	if c.ledger.filterEpoch(&snap) != c.epoch {
		return 0, errCensusVoid
	}

	stripes := make([][]store.SlotEdge, len(c.partitions))
	group, reading := errgroup.WithContext(ctx)
	for i, partition := range c.partitions {
		group.Go(func() error {
			edges, err := c.loggedEdges(reading, partition, c.next[i], snap.Next[i])
			if err == nil {
				stripes[i], err = c.reread(reading, edges, snap.Redo[i])
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return 0, err
	}

	all := slices.Concat(stripes...)
	for _, r := range all {
		c.result.Edges += one(r.Liked) - one(c.liked(r.User))
		c.changed[r.User] = r.Liked
	}
	c.next = snap.Next
	return len(all), nil
}

// liked returns the user's state as the census has counted it so far.
func (c *census) liked(user likes.UserID) bool {
	liked, known := c.changed[user]
	if !known {
		_, liked = slices.BinarySearch(c.scanned, user)
	}
	return liked
}

// reread returns the current states of edges: those in the edge store, or newer ones in the redo record.
func (c *census) reread(ctx context.Context, edges []likes.Edge, pending redo) ([]store.SlotEdge, error) {
	rows := make([]store.SlotEdge, 0, len(edges))
	for some := range slices.Chunk(edges, likes.MaxPage) {
		stored, err := c.ledger.get(ctx, some)
		if err != nil {
			return nil, err
		}
		for i, e := range some {
			rows = append(rows, store.SlotEdge{Edge: e, Register: pending.over(e, stored[i])})
		}
	}
	return rows, nil
}

// loggedEdges returns the counter's edges that a partition names in the range [from, to).
func (c *census) loggedEdges(ctx context.Context, partition int, from, to int64) ([]likes.Edge, error) {
	var edges set[likes.Edge]
	err := bloomfilter.Logged(ctx, c.log, partition, from, to, func(m likes.Mutation) {
		if e := m.Edge; store.KeyOf(e) == c.key && c.ledger.cfg.Layout.Partition(e) == partition {
			edges.add(e)
		}
	})
	return edges.list, err
}
