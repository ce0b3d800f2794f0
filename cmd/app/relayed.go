package app

import (
	"context"
	"encoding/json"
	"math"
	"slices"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/erase"
	"likectl/pkg/fromlog"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
)

// edgeTables is what moves between tiers 3 and 4 ask of a database, beyond what tiers do.
type edgeTables interface {
	ScanEdges(ctx context.Context, after likes.Edge, limit int) (rs []store.SlotEdge, next likes.Edge, err error)
	DropEdges(context.Context) error
	DropEdgeCounts(context.Context) error
}

func (t *Tier) edgeTables(database int) edgeTables {
	if t.shared == nil {
		return t.local.db
	}
	return t.postgres[database]
}

// loggedTier is an open tier with a log, as moves see it.
type loggedTier struct{ t *Tier }

func (l loggedTier) ledgers() *fromlog.Stores { return &l.t.Ledgers }

func (l loggedTier) Topic() (store.Log, shard.Layout) { return l.t.stores.Log, l.t.cfg.Layout() }

func (l loggedTier) Counts() store.Auditor { return l.t.Auditor }

func (l loggedTier) Estimate(ctx context.Context) (int64, error) {
	return l.t.Walker.EstimateEdges(ctx, 0)
}

func (l loggedTier) Ends(ctx context.Context) ([]store.LogBounds, error) { return l.t.stores.Ends(ctx) }

func (l loggedTier) Left(ctx context.Context, ends []store.LogBounds) (int64, error) {
	ledgers := *l.ledgers()
	ledgers.Slots = *l.home()
	return ledgers.Left(ctx, ends)
}

// home returns which database has each slot. No slot moves during a migration.
func (l loggedTier) home() *shard.Map {
	ledgers := l.t.stores.Ledgers("")
	return &ledgers.Slots
}

func (l loggedTier) Applied(ctx context.Context) ([]int64, error) {
	if l.t.Flush != nil {
		return l.t.Flush(ctx)
	}
	layout, home := l.t.cfg.Layout(), l.home()
	least := slices.Repeat([]int64{math.MaxInt64}, layout.Partitions)
	for c, db := range l.ledgers().Databases {
		all, err := db.Progress(ctx, l.t.cfg.Kafka.Topic)
		if err != nil {
			return nil, err
		}
		next := make(map[int]int64)
		for _, p := range all {
			next[p.Partition] = p.Next
		}
		for p := range least {
			if layout.Holds(home, c, p) {
				least[p] = min(least[p], next[p])
			}
		}
	}
	return least, nil
}

func (l loggedTier) Scan(ctx context.Context, cursor []byte, limit int) (rs []store.SlotEdge, next []byte, err error) {
	if registers := l.t.stores.Registers; registers != nil {
		return registers.Scan(ctx, cursor, limit)
	}
	var at struct {
		Database int
		After    [4]int64
	}
	if cursor != nil {
		if err := json.Unmarshal(cursor, &at); err != nil {
			return nil, nil, err
		}
	}
	a := at.After
	rs, e, err := l.t.edgeTables(at.Database).ScanEdges(ctx,
		likes.Edge{Counter: likes.Counter(a[0]), Item: likes.Item{Type: likes.ItemType(a[1]), ID: likes.ItemID(a[2])}, User: likes.UserID(a[3])}, limit) //nolint:gosec // they were an edge
	if err != nil {
		return nil, nil, err
	}
	home := l.home() // a database may have rows of slots that it has given away
	rs = slices.DeleteFunc(rs, func(r store.SlotEdge) bool { return home.Cluster(r.Item) != at.Database })
	if at.After = [4]int64{int64(e.Counter), int64(e.Item.Type), int64(e.Item.ID), int64(e.User)}; e == (likes.Edge{}) {
		if at.Database++; at.Database == len(l.t.stores.Databases) {
			return rs, nil, nil
		}
	}
	next, err = json.Marshal(at)
	return rs, next, err
}

func (l loggedTier) Get(ctx context.Context, edges []likes.Edge, out []store.EdgeAt) error {
	layout, home := l.t.cfg.Layout(), l.home()
	for c, db := range l.ledgers().Databases {
		var some []likes.Edge
		var at, partitions []int
		for i, e := range edges {
			if home.Cluster(e.Item) == c {
				some, at, partitions = append(some, e), append(at, i), append(partitions, layout.Partition(e))
			}
		}
		rows := make([]store.EdgeAt, len(some))
		if err := db.EdgesAt(ctx, l.t.cfg.Kafka.Topic, some, partitions, rows); err != nil {
			return err
		}
		for n, i := range at {
			out[i] = rows[n]
		}
	}
	return nil
}

// dropEdges deletes the edges and counts of a side that shares the tier's databases and is closed.
// Left where they are, they would outlive erasures and spoil a later move back.
func (t *Tier) dropEdges(ctx context.Context, own config.Config, r *migrate.Record, side migrate.Side) error {
	if side.Needs().Registers && !side.Embedded {
		cfg, err := sideConfig(own, r, side)
		if err != nil {
			return err
		}
		c, err := cfg.CassandraStore()
		if err == nil {
			err = cassandra.Truncate(ctx, c)
		}
		if err != nil {
			return err
		}
	}
	for i := range t.stores.Databases {
		drop := t.edgeTables(i).DropEdges
		if side.Needs().Registers {
			drop = t.edgeTables(i).DropEdgeCounts
		}
		if err := drop(ctx); err != nil {
			return err
		}
	}
	return nil
}

// migratingErasures are a stack's erasures, whichever migration is under way. While the edges are
// in two places, the steps are tier 4's, which erase in both.
type migratingErasures struct {
	erase.Store
	h *host
}

// BeginErase implements [erase.Store].
func (e migratingErasures) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	if r := e.h.record(); into != 0 && r.Active() {
		return errMergeInMigration
	}
	return e.Store.BeginErase(ctx, users, into)
}

// StepErase implements [erase.Store].
func (e migratingErasures) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	s, err := e.both()
	if err != nil {
		return store.Erasure{}, err
	}
	return s.StepErase(ctx, user, limit)
}

// Remains implements [erase.Store].
func (e migratingErasures) Remains(ctx context.Context, user likes.UserID) (store.Remains, error) {
	s, err := e.both()
	if err != nil {
		return store.Remains{}, err
	}
	return s.Remains(ctx, user)
}

func (e migratingErasures) both() (erase.Store, error) {
	if r := e.h.record(); !r.BothOpen() || !r.Copies() || r.Exclusive() {
		return e.Store, nil
	}
	if t := e.h.striped.Load(); t != nil {
		return t.Erasures, nil
	}
	return nil, likes.Errorf(likes.ErrUnavailable, "this instance has not opened both tiers of the migration yet; the erasure goes on when it has")
}
