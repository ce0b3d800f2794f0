package slots

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
)

// From tier 4 on, all databases share the edges in Cassandra, so a move copies only the counts. A like is counted by
// whichever database applies it first. Two databases must therefore never apply the log for the same slot at the same
// time. These rules ensure that:
//
//   - The freeze of the source database does not expire. If the mover dies, [Mover.Recover] ends the freeze.
//   - The edges in the source's redo records are written to Cassandra before the slots change their owner.
//   - The target receives the slots in the frozen state. It unfreezes them only after the source has the new slot map.
//   - One process may try to switch the owner while another tries to cancel the freeze. Both must write the next version
//     of the map to the target database, and only the first write succeeds.

// edgeCounts describes the columns of edge_counts that an unsharded counter needs. It is not passed to
// [tables.Declare], because backups and migrations rebuild the table from the edges.
var edgeCounts = &tables.Table{Name: "edge_counts", Home: tables.BySlot, Keys: 4, Columns: []tables.Column{
	{Name: "counter", Kind: tables.Small},
	{Name: "item_type", Kind: tables.Small},
	{Name: "item_id", Kind: tables.Int},
	{Name: "shard", Kind: tables.Small},
	{Name: "count", Kind: tables.Int},
	{Name: "changes", Kind: tables.Int},
	{Name: "generation", Kind: tables.Int},
}}

// redoTimeout limits the wait for the source database's redo records to reach Cassandra.
const redoTimeout = 20 * time.Second

func (r *Record) striped() bool { return r.Stripes > 0 }

// countPages reads the set counters of the moving slots from db.
func countPages(db Database, r *Record) tables.Pager {
	read := func(ctx context.Context, of *shard.Set, after store.Key, limit int) (page store.SlotPage[store.Counted, store.Key], err error) {
		keys, err := db.CountKeys(ctx, after, limit)
		if err != nil || len(keys) == 0 {
			return page, err
		}
		page.Next, page.More = keys[len(keys)-1], len(keys) == limit
		snap, err := db.ReadCounts(ctx, store.CountQuery{Topic: r.Topic, Keys: slices.DeleteFunc(keys, func(k store.Key) bool { return !of.Has(k.Item) })})
		page.Rows = snap.Counts
		return page, err
	}
	return pages(read, &r.set, countRow, store.CacheKeyOf, store.KeyOf)
}

// someCounts reads the set counters with the given sorted keys from db, as one page.
func someCounts(db Database, r *Record, keys []store.Key) tables.Pager {
	return func(ctx context.Context, _ *tables.Row) ([]tables.Row, *tables.Row, error) {
		var snap store.CountSnapshot
		err := try(ctx, func() (err error) {
			snap, err = db.ReadCounts(ctx, store.CountQuery{Topic: r.Topic, Keys: keys})
			return err
		})
		stored := slices.DeleteFunc(snap.Counts, func(c store.Counted) bool { return c.N == 0 && c.Version == 0 })
		return tables.Map(stored, countRow), nil, err
	}
}

// countRow converts a count to a row of edgeCounts. A sharded counter becomes one row with the sum of its shards. A
// version never falls, because the audit trail of tier 5 is ordered by it.
func countRow(c store.Counted) tables.Row {
	if store.Sharded(c.Version) {
		c.Version = store.FirstVersion(store.Generation(c.Version)+1) + 1
	}
	generation := store.Generation(c.Version)
	return tables.Row{N: [9]int64{int64(c.Counter), int64(c.Item.Type), int64(c.Item.ID), 0, c.N, c.Version - store.FirstVersion(generation), generation}}
}

// awaitRedo waits until the source database has no redo records left for the frozen partitions. Aggregators delete
// those records after writing the edges to Cassandra.
func (h *hold) awaitRedo(ctx context.Context) error {
	for began := time.Now(); time.Since(began) < redoTimeout; _ = retry.Sleep(ctx, 50*time.Millisecond) {
		snap, err := h.Databases[h.r.Source].ReadCounts(ctx, store.CountQuery{Topic: h.r.Topic, Partitions: h.r.parts(), Redo: true})
		if err != nil || len(slices.Concat(snap.Redo...)) == 0 {
			return err
		}
	}
	return likes.Errorf(likes.ErrUnavailable, "the last likes that database %d counted are not in Cassandra yet; the slots stay where they are; "+
		"check that an aggregator runs and Cassandra is up, then repeat the move", h.r.Source)
}

// decide writes a slot map to the target database. That map either assigns the moving slots to the target, or
// unfreezes them in the source. From tier 4 on, decide fails if another process wrote the opposite decision first.
func (m *Mover) decide(ctx context.Context, r *Record, p store.Placing) error {
	p.Map.Cluster = r.Target
	return try(ctx, func() error {
		if _, err := m.Databases[r.Target].PlaceSlots(ctx, p); err != nil || !r.striped() {
			return err
		}
		has, _, err := m.Databases[r.Target].SlotMap(ctx)
		if err == nil && has.Home != p.Map.Home {
			return errOvertaken
		}
		return err
	})
}

var errOvertaken = likes.Errorf(likes.ErrFenced, "another process has changed the slot map meanwhile; no like is lost; repeat the move")

// restoreShards splits each moved counter into shards again, if the counter was sharded in the source database.
func (m *Mover) restoreShards(ctx context.Context, r *Record) error {
	all, err := m.Databases[r.Source].ShardedCounts(ctx)
	for _, was := range all {
		if err == nil && r.set.Has(was.Item) {
			err = m.Databases[r.Target].Reshape(ctx, was.Key, func(s *store.Shape) (bool, error) {
				s.Shards, s.Cause, s.Rate, s.BusyAt = was.Shards, was.Cause, was.Rate, was.BusyAt
				return true, nil
			})
		}
	}
	return err
}

// Recover cleans up after a process that died in the Freeze or Switch phase of a move, so that counting can resume. If
// the target database already owns the slots, Recover finishes the move. Otherwise it unfreezes the source database, and
// the move can be resumed later.
//
// Recover reports whether it found such a move. It returns ErrOverloaded if another process is still running the move.
func (m *Mover) Recover(ctx context.Context) (bool, error) {
	due := func(r *Record) bool { return r != nil && (r.Phase == Freeze || r.Phase == Switch) }
	if r, err := m.Pending(ctx); err != nil || !due(r) {
		return false, err
	}
	release, err := m.First.LockMove(ctx)
	if err != nil {
		return false, err
	}
	defer release()
	r, err := m.Pending(ctx)
	if err != nil || !due(r) {
		return false, err
	}
	newest, _, err := Newest(ctx, m.maps())
	if err != nil {
		return false, err
	}
	if r.switched(&newest) {
		_, err = m.end(ctx, r, newest)
	} else {
		err = m.undoFreeze(ctx, r)
	}
	return true, err
}

// undoFreeze unfreezes the source database, and returns the move to the Follow phase. It saves the phase last,
// because [Mover.Recover] uses the saved phase to detect a freeze.
func (m *Mover) undoFreeze(ctx context.Context, r *Record) error {
	if err := m.thaw(ctx, r); err != nil {
		return err
	}
	r.Phase = Follow
	return m.saveRecord(ctx, r)
}
