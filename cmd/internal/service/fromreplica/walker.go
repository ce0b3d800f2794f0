package fromreplica

import (
	"context"
	"errors"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
)

// Walker scans the edges on the replicas, which first catch up. It is for one scan, and not for concurrent use.
type Walker struct {
	store.Walker
	From Replicas
	// Registers is the edge store, or nil below tier 4.
	Registers store.Registers
	// SettledSlots returns the slot map, and fails while slots are being moved.
	SettledSlots func(context.Context) (shard.Map, error)

	slots  shard.Map
	edges  store.Walker // nil before the first page
	failed error
}

// WalkEdges implements [store.Walker].
func (w *Walker) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	if err := w.beginOnce(ctx); err != nil {
		return store.EdgePage{}, err
	}
	page, err := w.edges.WalkEdges(ctx, after, limit)
	if err != nil {
		return page, err
	}
	return page, w.checkSlots(ctx)
}

// ReadAhead implements [store.ReadAheadStore].
func (w *Walker) ReadAhead(ctx context.Context, only likes.Counter) store.EdgeScan {
	if err := w.beginOnce(ctx); err != nil {
		return nil // the first page reports it
	}
	scan := store.BeginScan(ctx, w.edges, only)
	if scan == nil {
		return nil
	}
	return checkedScan{scan, w}
}

type checkedScan struct {
	store.EdgeScan
	walker *Walker
}

func (s checkedScan) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	page, err := s.EdgeScan.WalkEdges(ctx, after, limit)
	if err != nil {
		return page, err
	}
	return page, s.walker.checkSlots(ctx)
}

func (w *Walker) checkSlots(ctx context.Context) error {
	if len(w.From.pairs) == 1 {
		return nil
	}
	slots, err := w.SettledSlots(ctx)
	if err == nil && slots != w.slots {
		return errors.New("slots were moved during the export")
	}
	return err
}

// beginOnce remembers a failure, because waiting for the replicas takes long.
func (w *Walker) beginOnce(ctx context.Context) error {
	if w.edges == nil && w.failed == nil {
		w.failed = w.begin(ctx)
	}
	return w.failed
}

func (w *Walker) begin(ctx context.Context) (err error) {
	if w.Registers != nil {
		return usageerr.Errorf("from tier 4 on, an export reads the likes from Cassandra; leave out --replica")
	}
	w.slots, err = w.SettledSlots(ctx)
	if err != nil {
		return err
	}
	var all []multidb.Member
	for _, p := range w.From.pairs {
		now, err := p.catchUp(ctx)
		if err != nil {
			return err
		}
		all = append(all, replicaEdges{Member: p.primary, pair: p, since: now})
	}
	joined, err := multidb.New(w.slots, all)
	if err != nil {
		return err
	}
	w.edges = joined
	return nil
}

// replicaEdges is a database whose edges are scanned on its replica.
type replicaEdges struct {
	multidb.Member
	pair  pair
	since postgres.Moment
}

func (r replicaEdges) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	return r.pair.replica.WalkEdgesSince(ctx, r.since, after, limit)
}

func (r replicaEdges) ReadAhead(ctx context.Context, only likes.Counter) store.EdgeScan {
	return r.pair.primary.ReadAheadOn(ctx, r.pair.replica, r.since, only)
}
