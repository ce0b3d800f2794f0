package regionsync

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// replica is a region's copy of the catalog.
type replica struct {
	tables.Store
	own, home *tier5.Stores
	under     tier5.Topology
}

func replicaOf(own, home *tier5.Stores, under tier5.Topology) replica {
	return replica{own.CatalogTables(), own, home, under}
}

var errTopologyChanged = likes.Errorf(likes.ErrUnavailable, "the regions or their home have changed meanwhile")

// Write writes the batches. It fails if the topology has changed, so that no process copies from a former home region.
func (r replica) Write(ctx context.Context, batches ...tables.Batch) error {
	several, routes := r.own.All.(*multidb.Store)
	var first []tables.Batch
	for _, t := range followedTables() { // text ids come before the rows that refer to them
		for _, b := range batches {
			if b.Table != t {
				continue
			}
			b.SkipErased, b.Owned = true, slices.Contains(tables.Spreadable(), t)
			if err := r.keepLocalTextIDs(ctx, &b); err != nil {
				return err
			}
			if !b.Owned || !routes {
				first = append(first, b)
			} else if err := several.RouteRows(ctx, b, func(ctx context.Context, n int, part tables.Batch) error { return r.writeTo(ctx, n, part) }); err != nil {
				return err
			}
		}
	}
	if len(first) == 0 {
		return nil
	}
	return r.writeTo(ctx, 0, first...)
}

func (r replica) writeTo(ctx context.Context, database int, batches ...tables.Batch) error {
	db := r.own.Databases[database].Tables()
	switch {
	case !r.under.Exists() && database == 0:
		return r.Store.Write(ctx, batches...)
	case !r.under.Exists():
		return db.Write(ctx, batches...)
	case database > 0:
		// A promotion writes the first database and then the others. So it either shows in this check, or replaces the
		// topology that is stored here.
		if err := storeTopology(ctx, db, r.under); err != nil {
			return err
		}
		if now, err := r.own.Topology(ctx); err != nil || now.Text() != r.under.Text() {
			return cmp.Or(err, errTopologyChanged)
		}
	}
	written, err := db.WriteIf(ctx, tier5.TopologyNote, r.under.Text(), batches...)
	if err == nil && !written {
		return errTopologyChanged
	}
	return err
}

// storeTopology updates the topology in a database other than the first, where it only fences writes.
func storeTopology(ctx context.Context, db tables.Store, t tier5.Topology) error {
	stored, err := tier5.ReadTopology(ctx, db)
	if err != nil || !t.After(stored) {
		return err
	}
	return db.SetNote(ctx, tier5.TopologyNote, t.Text())
}

// keepLocalTextIDs stops b from deleting text ids that exist only in this region, and copies those ids to the home region
// instead. A former home region assigned the ids, and likes refer to them.
//
// Ids that the home region has really deleted are still deleted here. The rows in b.Delete show which case applies: a
// real deletion has only the key column, whereas a comparison of the catalogs produces complete rows.
func (r replica) keepLocalTextIDs(ctx context.Context, b *tables.Batch) error {
	if b.Table != tables.TextIDs || len(b.Delete) == 0 || b.Delete[0] == b.Table.Key(b.Delete[0]) {
		return nil
	}
	entries := tables.Map(b.Delete, func(row tables.Row) ids.Entry { return ids.Entry{Key: row.N[0], Digest: row.N[1], Text: row.Bytes} })
	b.Delete = nil
	_, err := r.home.All.AddNames(ctx, entries)
	return err
}
