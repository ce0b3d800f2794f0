package tier3

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
)

// window is one transaction of a lane's round. Later rounds reuse its buffers.
type window struct {
	*applier
	store.Window
	partitions []*partitionState
	of         []*partitionState // the lane's

	ops, adds []likes.Mutation
	notFirst  map[likes.Edge]bool // edges in ops that are not first likes
	unread    []int               // indexes in ops for window.correctUnread to check, ascending
	tallied   map[store.Key]int   // maps each counter in the adds slice to a partition with one of its events
	folder    fold.Folder
	tally     fold.Tally
	full      bool // true if it had no room for some records

	stats WindowStats
	done  store.Committed
	took  time.Duration
	err   error
}

func newWindow(p *applier, of []*partitionState) *window {
	return &window{
		applier: p, of: of, Window: store.Window{Topic: p.topic, TTL: p.cfg.LeaseTTL},
		tallied: map[store.Key]int{}, notFirst: map[likes.Edge]bool{},
	}
}

// gather fills the window with up to so many pending records. A partition that has only records for other databases is
// advanced only if passing is true.
func (w *window) gather(most int, passing bool) {
	w.ops, w.adds, w.unread = w.ops[:0], w.adds[:0], w.unread[:0]
	clear(w.notFirst)
	clear(w.tallied)

	events := 0
	for _, s := range w.partitions {
		s.keys = s.keys[:0]
		s.events, s.to = s.intake.peek(w, most-events)
		events += s.events
	}
	w.full = events >= most || slices.ContainsFunc(w.partitions, func(s *partitionState) bool { return s.events >= maxHeld })

	// Fold the records into writes, and list the counters that they may change.
	w.Writes = w.folder.Replay(w.ops)
	w.Adds = w.tally.Fold(w.adds, w.backs.Clock.Time())
	for i := range w.Writes {
		w.Writes[i].First = !w.notFirst[w.Writes[i].Edge]
		w.touches(store.KeyOf(w.Writes[i].Edge), w.layout.Partition(w.Writes[i].Edge))
	}
	for i := range w.Adds {
		w.touches(w.Adds[i].Key, w.tallied[w.Adds[i].Key])
	}

	// Advance the offsets. Each partition also stores the counters that earlier windows left unpublished.
	w.Advances = w.Advances[:0]
	for _, s := range w.partitions {
		if s.events == 0 && (s.to == s.next || !passing) {
			continue
		}
		for k := range s.left {
			if !w.without.unite {
				s.keys = append(s.keys, k)
			}
		}
		w.Advances = append(w.Advances, store.Advance{Partition: s.partition, Epoch: s.epoch, From: s.next, To: s.to, Unpublished: s.keys})
	}
	slices.SortFunc(w.Advances, func(a, b store.Advance) int { return a.Partition - b.Partition })

	w.stats = WindowStats{Events: events, Writes: len(w.Writes), Adds: len(w.Adds), Partitions: len(w.Advances)}
}

// touches adds k to the partition's list of counters that the current window may change. Calls must be in key order.
func (w *window) touches(k store.Key, partition int) {
	s := w.of[partition]
	if len(s.keys) > 0 && s.keys[len(s.keys)-1] == k {
		return
	}
	if _, ok := s.left[k]; !ok || w.without.unite {
		s.keys = append(s.keys, k)
	}
}

// commit applies the window to the database, and sets its outcome.
func (w *window) commit(ctx context.Context) {
	began := time.Now()
	w.done = store.Committed{}
	w.err = w.correctUnread(ctx)
	if w.err == nil {
		w.err = w.transact(ctx, func(ctx context.Context) (err error) {
			w.done, err = w.db.CommitWindow(ctx, w.Window)
			return err
		})
	}

	w.took = time.Since(began)
	w.stats.Applied = w.done.Applied
	w.hooks.window(w.n, w.stats, began, w.err)
}

// transact runs step with its own timeout. It ignores the cancellation of ctx, because an interrupted commit would have
// an unknown outcome and force a resync.
func (p *applier) transact(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
	defer cancel()
	return p.breaker.Do(ctx, step)
}
