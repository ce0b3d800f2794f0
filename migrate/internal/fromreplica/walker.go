package fromreplica

import (
	"context"
	"errors"

	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/tables"
	"likectl/pkg/usage"
)

// Walker scans the edges on the replicas, which first catch up. It is for one scan, and not for concurrent use.
type Walker struct {
	store.Walker
	From Replicas
	// Registers is the edge store, or nil below tier 4.
	Registers store.Registers
	// SettledSlots returns the slot map, and fails while slots are being moved.
	SettledSlots func(context.Context) (shard.Map, error)

	slots shard.Map
	edges store.Walker // nil before the first page
}

// WalkEdges implements [store.Walker].
func (w *Walker) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	if w.edges == nil {
		if err := w.begin(ctx); err != nil {
			return store.EdgePage{}, err
		}
	}
	page, err := w.edges.WalkEdges(ctx, after, limit)
	if err != nil || len(w.From.pairs) == 1 {
		return page, err
	}
	slots, err := w.SettledSlots(ctx)
	if err == nil && slots != w.slots {
		err = errors.New("slots were moved during the export")
	}
	return page, err
}

func (w *Walker) begin(ctx context.Context) (err error) {
	if w.Registers != nil {
		return usage.Errorf("from tier 4 on, an export reads the likes from Cassandra; leave out --replica")
	}
	w.slots, err = w.SettledSlots(ctx)
	if err != nil {
		return err
	}
	var all []clusters.DB
	for _, p := range w.From.pairs {
		now, err := p.catchUp(ctx)
		if err != nil {
			return err
		}
		all = append(all, replicaEdges{DB: p.primary, replica: p.replica, since: now})
	}
	joined, err := clusters.New(w.slots, all)
	if err != nil {
		return err
	}
	w.edges = joined
	return nil
}

// replicaEdges is a database whose edges are scanned on its replica.
type replicaEdges struct {
	clusters.DB
	replica *postgres.Replica
	since   postgres.Moment
}

func (r replicaEdges) WalkEdges(ctx context.Context, after likes.Edge, limit int) (page store.EdgePage, err error) {
	var rows []tables.Row
	err = r.replica.Snapshot(ctx, r.since, func(snapshot tables.Reader) (err error) {
		rows, err = snapshot.Scan(ctx, tables.Edges, new(tables.EdgeRow(store.SlotEdge{Edge: after})), limit)
		return err
	})
	if err != nil {
		return page, err
	}
	for _, e := range tables.Map(rows, tables.EdgeOf) {
		if e.Liked {
			page.Members = append(page.Members, likes.Member{Edge: e.Edge, LikedAt: e.LikedAt})
		}
	}
	if len(rows) == limit {
		page.Next = tables.EdgeOf(rows[limit-1]).Edge
	}
	return page, nil
}
