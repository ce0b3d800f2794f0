package slots

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/base/killpoint"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
)

// handover transfers the moving slots to the target database. It freezes the slots, completes and verifies the copied
// rows, and then switches the owner. If it fails before the switch, it unfreezes the slots in the source database.
func (m *Mover) handover(ctx context.Context, r *Record) (Report, error) {
	newest, _, err := Newest(ctx, m.maps())
	if err != nil {
		return Report{}, err
	}
	if r.switched(&newest) {
		return m.end(ctx, r, newest)
	}
	began := time.Now()
	h := hold{Mover: m, r: r}
	report, err := h.complete(ctx)
	if err == nil {
		report.Frozen = time.Since(began)
		return report, nil
	}
	if r.Phase != Switch { // in the Switch phase the target may already own the slots; the next call checks that
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		err = errors.Join(err, m.undoFreeze(undo, r))
	}
	return Report{}, fmt.Errorf("move slots %s of database %d to %d, %s: %w", r.Slots, r.Source, r.Target, r.Phase, err)
}

// hold tracks the freeze phase of a move, during which the source database does not apply the log to the moving slots.
type hold struct {
	*Mover
	r       *Record
	since   time.Time // time just before the freeze was last renewed
	version int64     // version of the slot map that the freeze wrote
	next    []int64   // offset at which the source database stopped in each partition
}

// freeze stops the source database from applying the log partitions of the moving slots. Later calls renew the
// freeze, at most once per renewFreezeEvery. At tier 3 a freeze expires after [store.FreezeTTL], in case this process dies.
func (h *hold) freeze(ctx context.Context) error {
	if !h.since.IsZero() && time.Since(h.since) < renewFreezeEvery {
		return nil
	}
	newest, _, err := Newest(ctx, h.maps())
	if err != nil {
		return err
	}
	if h.r.switched(&newest) {
		return errOvertaken
	}
	placing := store.Placing{Map: h.r.frozen(newest), Topic: h.r.Topic, Partitions: h.r.Partitions, Fence: h.r.fence(nil, nil)}
	began := time.Now()
	var placed store.Placed
	err = try(ctx, func() (err error) {
		placed, err = h.Databases[h.r.Source].PlaceSlots(ctx, placing)
		return err
	})
	if err != nil {
		return err
	}
	for p := range h.next {
		if h.r.touches(p) && h.next[p] != placed.Next[p] {
			return likes.Errorf(likes.ErrFenced, "the source advanced while it was frozen, from offset %d of partition %d to %d: repeat the move", h.next[p], p, placed.Next[p])
		}
	}
	h.since, h.version, h.next = began, placing.Map.Version, placed.Next
	return nil
}

// fence lists the log partitions of the moving slots, each with the offset at which a database resumes applying it.
// Partition p resumes at to[p], or at its current offset if the slice is nil. The callback provides the Ahead field of
// [store.SlotOffset].
func (r *Record) fence(to []int64, ahead func(partition int) bool) (all []store.SlotOffset) {
	for _, p := range r.parts() {
		f := store.SlotOffset{Partition: p, To: -1}
		if to != nil {
			f.To, f.Ahead = to[p], ahead(p)
		}
		all = append(all, f)
	}
	return all
}

// complete freezes the source database, and applies the log to the target database up to the same offsets. It then
// verifies the copied rows, and assigns the slots to the target.
func (h *hold) complete(ctx context.Context) (Report, error) {
	m, r := h.Mover, h.r
	if err := h.freeze(ctx); err != nil {
		return Report{}, err
	}
	if r.watch != nil && h.version != r.watch.version+1 { // the slots may have been settled, and so not watched
		return Report{}, errOvertaken
	}

	// Check after freezing: an erasure that begins later sees the freeze, and waits until it ends.
	users, err := m.Databases[0].Unfinished(ctx, 1)
	if err != nil {
		return Report{}, err
	}
	if len(users) > 0 {
		return Report{}, likes.Errorf(likes.ErrUnavailable, "an erasure or merge of a user has begun meanwhile and is not finished: repeat the move when it is")
	}
	if err := m.checkRecount(ctx, r); err != nil {
		return Report{}, fmt.Errorf("%w; repeat the move", err)
	}
	killpoint.Here("slots frozen")

	if _, err := m.catchUp(ctx, r, h.next); err != nil {
		return Report{}, err
	}
	if _, err := syncPlain(ctx, m.Databases[r.Source], m.Databases[r.Target], &r.set, h.freeze); err != nil {
		return Report{}, err
	}
	report, err := h.verify(ctx)
	if err != nil {
		return report, err
	}

	// The change feed must receive the source database's pending changes before the target database adds newer changes.
	if err := outbox.Drain(ctx, m.Databases[r.Source], h.freeze); err != nil {
		return report, err
	}
	killpoint.Here("slots verified")

	moved, err := h.assign(ctx)
	if err != nil {
		return report, err
	}
	killpoint.Here("slots switched")

	ended, err := m.end(ctx, r, moved)
	ended.Counters, ended.Registers, ended.Rechecked = report.Counters, report.Registers, report.Rechecked
	return ended, err
}

// assign enters the Switch phase, and gives the frozen slots to the target database. It returns the new slot map.
func (h *hold) assign(ctx context.Context) (store.SlotMap, error) {
	m, r := h.Mover, h.r
	newest, _, err := Newest(ctx, m.maps())
	if err != nil {
		return store.SlotMap{}, err
	}
	frozen, leastEpoch, err := m.Databases[r.Source].SlotMap(ctx)
	if err != nil {
		return store.SlotMap{}, err
	}

	was := newest.Home
	moved := r.marked(newest, store.SlotSettled)
	if r.striped() {
		if newest.Version != h.version || !r.in(&frozen, store.SlotFrozen) {
			return store.SlotMap{}, errOvertaken
		}
		_, targetEpoch, err := m.Databases[r.Target].SlotMap(ctx)
		if err != nil {
			return store.SlotMap{}, err
		}
		// Always raise the epoch of the target database. This invalidates its Bloom filters, which lack the latest edges
		// of the moved slots.
		leastEpoch = max(leastEpoch, targetEpoch)
		moved = r.marked(newest, store.SlotFrozen)
	}
	moved.Home = was.With(r.set, r.Target)
	moved.Cluster = r.Target

	r.Phase = Switch
	if err := m.saveRecord(ctx, r); err != nil {
		return store.SlotMap{}, err
	}
	ahead := func(p int) bool { return !r.layout().Holds(&was, r.Target, p) }
	placing := store.Placing{Map: moved, Topic: r.Topic, Partitions: r.Partitions, LeastEpoch: leastEpoch, Fence: r.fence(h.next, ahead)}
	limited, cancel := context.WithDeadline(ctx, h.since.Add(switchBefore))
	defer cancel()
	if err := m.decide(limited, r, placing); err != nil {
		return store.SlotMap{}, err
	}
	return moved, nil
}

// end writes the new slot map to all databases, and deletes the record of the move. The source database gets the map
// first, which lets that database start a new epoch and resume applying the log to its remaining slots.
func (m *Mover) end(ctx context.Context, r *Record, moved store.SlotMap) (Report, error) {
	_, epoch, err := m.Databases[r.Target].SlotMap(ctx)
	if err != nil {
		return Report{}, err
	}
	if moved.Epoch(r.Target) < epoch || !r.in(&moved, store.SlotSettled) {
		epochs := make([]likes.Epoch, max(len(moved.Epochs), r.Target+1))
		copy(epochs, moved.Epochs)
		epochs[r.Target] = epoch
		moved.Epochs = epochs
		moved = r.marked(moved, store.SlotSettled)
	}
	if err := m.publishMap(ctx, moved, map[int][]store.SlotOffset{r.Source: r.fence(nil, nil)}); err != nil {
		return Report{}, err
	}
	killpoint.Here("slots told")
	if r.striped() {
		if err := m.restoreShards(ctx, r); err != nil {
			return Report{}, err
		}
	}
	report := Report{Copied: r.Copied, Slots: r.Slots, Source: r.Source, Target: r.Target, Version: moved.Version}
	return report, try(ctx, func() error { return m.First.PutMove(ctx, nil) })
}

// thaw lets the source database apply the log again, if the move has frozen it.
func (m *Mover) thaw(ctx context.Context, r *Record) error {
	newest, copies, err := Newest(ctx, m.maps())
	if err != nil || !r.in(&copies[r.Source], store.SlotFrozen) {
		return err
	}
	again := r.marked(newest, store.SlotMoving)
	if r.striped() {
		if r.switched(&newest) {
			return errOvertaken
		}
		if err := m.decide(ctx, r, store.Placing{Map: again, Topic: r.Topic, Partitions: r.Partitions}); err != nil {
			return err
		}
	}
	again.Cluster = r.Source
	return try(ctx, func() error {
		_, err := m.Databases[r.Source].PlaceSlots(ctx, store.Placing{Map: again, Topic: r.Topic, Partitions: r.Partitions, Fence: r.fence(nil, nil)})
		return err
	})
}

// verify compares the moving slots in the frozen source database and in the target database.
func (h *hold) verify(ctx context.Context) (report Report, err error) {
	found := &DifferenceError{}
	c := comparison{Mover: h.Mover, r: h.r, differ: found.add, tick: h.freeze}
	if h.r.watch != nil {
		report, err = h.r.watch.finish(ctx, c, found)
	} else {
		report, err = c.all(ctx)
		report.Rechecked = report.Counters + report.Registers
	}
	if err != nil {
		return report, err
	}
	if h.r.striped() {
		if err := h.awaitRedo(ctx); err != nil {
			return report, err
		}
	}
	return report, found.orNil()
}

// Cleaned is the result of [Mover.Clean].
type Cleaned struct {
	Database int
	Slots    string
	Rows     int64
}

// Clean deletes the rows of slots that a database no longer owns. It returns ErrNotYet during a move, or within
// [CleanAfter] of a change to the slot map. A dry run only lists the slots.
func (m *Mover) Clean(ctx context.Context, dry bool) (all []Cleaned, err error) {
	release, err := m.First.LockMove(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	r, err := m.Pending(ctx)
	if err != nil {
		return nil, err
	}
	if r != nil {
		return nil, likes.Errorf(likes.ErrNotYet, "a move of slots %s is under way (%s): finish it first", r.Slots, r.Phase)
	}

	// Every database must have had the newest map for long enough that all instances know it.
	newest, _, err := Newest(ctx, m.maps())
	if err != nil {
		return nil, err
	}
	if err := m.publishMap(ctx, newest, nil); err != nil {
		return nil, err
	}
	newest, copies, err := Newest(ctx, m.maps())
	if err != nil {
		return nil, err
	}
	for c, stored := range copies {
		if left := CleanAfter - stored.Age; left > 0 && !dry {
			return nil, likes.Errorf(likes.ErrNotYet, "database %d has had the map for %v, and instances may not know it: repeat it in %v",
				c, stored.Age.Round(time.Second), left.Round(time.Second)+time.Second)
		}
	}

	for c, db := range m.Databases {
		if !dry {
			m.unwatch(ctx, c)
		}
		others := newest.Home.Of(c)
		for s := range others {
			others[s] = !others[s]
		}
		if others.Len() == 0 {
			continue
		}

		cleaned := Cleaned{Database: c, Slots: others.String()}
		if !dry {
			if cleaned.Rows, _, err = drop(ctx, db, others); err != nil {
				return all, fmt.Errorf("database %d: %w", c, err)
			}
		}
		all = append(all, cleaned)
	}
	return all, nil
}
