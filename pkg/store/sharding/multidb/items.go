package multidb

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// catalogPart is a database that can store a subset of the items. Its queries cannot join with rows in other databases,
// so the caller reads such rows and passes their values as arguments.
type catalogPart interface {
	RequireLayout()
	TiesTo(ctx context.Context, viewer likes.UserID, items []likes.Item, facts []visibility.Facts) error
	RelationsOf(ctx context.Context, items []likes.Item, facts []visibility.Facts, limit int) ([]visibility.Relation, error)
	RestrictedPart(ctx context.Context, users []likes.UserID, limit int) (*visibility.Restricted, error)
}

// PutItem implements [store.Catalog] in the item's database.
func (s *Store) PutItem(ctx context.Context, c store.ItemChange) (now visibility.Item, changed bool, err error) {
	err = s.byHome(ctx, 1, func(int) likes.Item { return c.Item }, false, func(ctx context.Context, p part) (err error) {
		now, changed, err = s.dbs[p.database].PutItem(ctx, c)
		return err
	})
	return now, changed, err
}

// WriteCatalog implements [store.CatalogWriter] with one transaction per database. Partial success is ErrUncertain.
func (s *Store) WriteCatalog(ctx context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	if b.Table != store.ItemsTable {
		return s.dbs[0].WriteCatalog(ctx, b)
	}
	if _, err := b.Fold(); err != nil {
		return store.CatalogResult{}, err
	}
	var mu sync.Mutex
	sum, divided := store.CatalogResult{Erased: []int{}}, false
	err := s.byHome(ctx, len(b.Rows), func(i int) likes.Item { return b.Rows[i].Item }, false, func(ctx context.Context, p part) error {
		result, err := s.writeItems(ctx, p.database, store.CatalogBatch{Table: b.Table, Rows: pick(p, b.Rows), NeverWiden: b.NeverWiden})
		mu.Lock()
		defer mu.Unlock()
		sum.Changed += result.Changed
		sum.NotWidened += result.NotWidened
		divided = divided || len(p.at) < len(b.Rows)
		for _, i := range result.Erased {
			sum.Erased = append(sum.Erased, p.at[i])
		}
		return err
	})
	if err != nil && divided {
		return store.CatalogResult{}, likes.Errorf(likes.ErrUncertain, "some of the items may have been stored; repeating is safe: %s", err.Error())
	}
	slices.Sort(sum.Erased)
	return sum, err
}

// writeItems stores items in their database, and their topics in the first. If these differ, it cannot tell whether the
// same items changed in both, and reports the larger number.
func (s *Store) writeItems(ctx context.Context, cluster int, items store.CatalogBatch) (store.CatalogResult, error) {
	db := s.dbs[cluster]
	rows := items.Rows
	if cluster == 0 || !items.HasTopics() {
		return db.WriteCatalog(ctx, items)
	}
	items.Rows = tables.Map(rows, func(r store.CatalogRow) store.CatalogRow { r.Topic = nil; return r })
	result, err := db.WriteCatalog(ctx, items)
	if err != nil {
		return result, err
	}
	topics, err := s.dbs[0].WriteCatalog(ctx, store.CatalogBatch{Table: store.Topics, Rows: rows})
	if result.Changed = max(result.Changed, topics.Changed); err != nil {
		return result, likes.Errorf(likes.ErrUncertain, "the items are stored, but perhaps not their topics; repeating is safe: %s", err.Error())
	}
	return result, nil
}

// CatalogRows implements [visibility.RowSource] with at most one statement per database.
func (s *Store) CatalogRows(ctx context.Context, q visibility.RowQuery) (items []visibility.Item, ties []visibility.Tie, err error) {
	each, needsTies := make([][]visibility.Item, len(s.dbs)), len(q.BlocksOf)+len(q.FollowsOf) > 0
	err = s.byHome(ctx, len(q.Items), func(i int) likes.Item { return q.Items[i] }, needsTies, func(ctx context.Context, p part) error {
		own := visibility.RowQuery{Items: pick(p, q.Items), Limit: q.Limit}
		if p.database == 0 {
			own.BlocksOf, own.FollowsOf = q.BlocksOf, q.FollowsOf
		}
		some, found, err := s.dbs[p.database].CatalogRows(ctx, own)
		if err != nil {
			return err
		}
		if each[p.database] = append(each[p.database], some...); p.database == 0 {
			ties = found
		}
		return nil
	})
	return slices.Concat(each...), ties, err
}

// joined runs a read that combines items with blocks and follows. If the first database has all items, joined calls the
// first callback. Otherwise it loads the items' settings into facts, and then calls the second callback.
func (s *Store) joined(ctx context.Context, items []likes.Item, facts []visibility.Facts, whole func(context.Context) error, divided func(first catalogPart) error) error {
	var isDivided bool
	err := s.routed(ctx, func(l *tables.Layout) error {
		if isDivided = l.Divided(); isDivided {
			return nil
		}
		return s.runOnDB(ctx, 0, whole)
	})
	if !isDivided {
		return err
	}
	rows, _, err := s.CatalogRows(ctx, visibility.RowQuery{Items: items})
	if err != nil {
		return err
	}
	known := make(map[likes.Item]visibility.Facts, len(rows))
	for _, r := range rows {
		known[r.Item] = r.Facts()
	}
	for i, item := range items {
		facts[i] = known[item]
	}
	return divided(s.parts[0])
}

// Facts implements [store.Catalog]. If the items are spread over several databases, it reads the items first,
// and then the blocks and follows.
func (s *Store) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []visibility.Facts) error {
	if err := store.CheckFacts(viewer, items); err != nil {
		return err
	}
	return s.joined(ctx, items, out,
		func(ctx context.Context) error { return s.dbs[0].Facts(ctx, viewer, items, out) },
		func(first catalogPart) error { return first.TiesTo(ctx, viewer, items, out) })
}

// Relations implements [visibility.Relations]. If the items are spread over several databases, it reads the items first,
// and then the blocks and follows.
func (s *Store) Relations(ctx context.Context, items []likes.Item, limit int) (all []visibility.Relation, err error) {
	facts := make([]visibility.Facts, len(items))
	err = s.joined(ctx, items, facts, func(ctx context.Context) (err error) {
		all, err = s.dbs[0].Relations(ctx, items, limit)
		return err
	}, func(first catalogPart) (err error) {
		all, err = first.RelationsOf(ctx, items, facts, limit)
		return err
	})
	return all, err
}

// Restricts implements [store.Catalog]. It always returns true if the items are spread over several databases.
func (s *Store) Restricts(ctx context.Context) (bool, error) {
	if s.Divided() {
		return true, nil
	}
	return s.dbs[0].Restricts(ctx)
}

// Restricted implements [visibility.Lister]. While items move, two databases may have a row for the same item. The list
// may then have extra entries, but it never lacks any.
func (s *Store) Restricted(ctx context.Context, limit int) (list *visibility.Restricted, err error) {
	first, ok := s.dbs[0].(visibility.Lister)
	if !ok {
		return nil, nil //nolint:nilnil // nil means that the database cannot provide the list
	}
	err = s.routed(ctx, func(l *tables.Layout) error {
		if !l.Divided() {
			return s.runOnDB(ctx, 0, func(ctx context.Context) (err error) { list, err = first.Restricted(ctx, limit); return err })
		}
		list = new(visibility.Restricted)
		return s.scanEachDB(ctx, l, func(ctx context.Context, c int) error {
			if list == nil {
				return nil
			}
			more, err := s.parts[c].RestrictedPart(ctx, list.Users, limit-len(list.Items)-len(list.Owned)-len(list.Barred))
			if more != nil {
				// A copy that a move has left behind must not make a private item look public.
				more.Locked = slices.DeleteFunc(more.Locked, func(item likes.Item) bool { return l.Home.Database(item) != c })
				more.Items = slices.Concat(list.Items, more.Items)
				more.Owned = slices.Concat(list.Owned, more.Owned)
				more.Locked = append(more.Locked, list.Locked...)
				more.Barred = append(more.Barred, list.Barred...)
			}
			list = more
			return err
		})
	})
	return list, err
}

// Owned implements [store.Owner].
func (s *Store) Owned(ctx context.Context, owner likes.UserID, after likes.Item, limit int) ([]visibility.Item, error) {
	return scanHomes(ctx, s, limit,
		func(l *tables.Layout, i visibility.Item) int { return l.Home.Database(i.Item) },
		func(a, b visibility.Item) int { return store.Key{Item: a.Item}.Compare(store.Key{Item: b.Item}) },
		func(ctx context.Context, c int, last *visibility.Item) ([]visibility.Item, error) {
			return s.dbs[c].Owned(ctx, owner, cmp.Or(last, &visibility.Item{Item: after}).Item, limit)
		})
}

// CountNotLive implements [store.Owner] with at most one statement per database.
func (s *Store) CountNotLive(ctx context.Context, items []likes.Item) (int64, error) {
	var sum atomic.Int64
	err := s.byHome(ctx, len(items), func(i int) likes.Item { return items[i] }, false, func(ctx context.Context, p part) error {
		n, err := s.dbs[p.database].CountNotLive(ctx, pick(p, items))
		sum.Add(n)
		return err
	})
	return sum.Load(), err
}

// Names implements [ids.Store].
func (s *Store) Names(ctx context.Context, keys []int64) ([]ids.Entry, error) {
	return s.names(ctx, keys, func(ctx context.Context, db ids.Store, p part) ([]ids.Entry, error) {
		return db.Names(ctx, pick(p, keys))
	})
}

// AddNames implements [ids.Store]. Only one database owns a key at any time, so no key is assigned twice.
func (s *Store) AddNames(ctx context.Context, entries []ids.Entry) ([]ids.Entry, error) {
	return s.names(ctx, ids.KeysOf(entries), func(ctx context.Context, db ids.Store, p part) ([]ids.Entry, error) {
		return db.AddNames(ctx, pick(p, entries))
	})
}

func (s *Store) names(ctx context.Context, keys []int64, ask func(context.Context, ids.Store, part) ([]ids.Entry, error)) ([]ids.Entry, error) {
	each := make([][]ids.Entry, len(s.dbs))
	err := s.byHome(ctx, len(keys), func(i int) likes.Item { return tables.NameItem(keys[i]) }, false, func(ctx context.Context, p part) error {
		found, err := ask(ctx, s.dbs[p.database], p)
		if err == nil {
			each[p.database] = append(each[p.database], found...)
		}
		return err
	})
	return slices.Concat(each...), err
}

// SpreadRows returns a reader of the [tables.Spreadable] tables in all databases.
func (s *Store) SpreadRows() tables.Reader { return spreadRows{s} }

type spreadRows struct{ *Store }

func (s spreadRows) tables(c int) tables.Store {
	return s.dbs[c].Tables()
}

func (s spreadRows) Scan(ctx context.Context, t *tables.Table, after *tables.Row, limit int) ([]tables.Row, error) {
	return scanHomes(ctx, s.Store, limit, func(l *tables.Layout, r tables.Row) int { return l.Of(t, r) }, t.Compare,
		func(ctx context.Context, c int, last *tables.Row) ([]tables.Row, error) {
			return s.tables(c).Scan(ctx, t, cmp.Or(last, after), limit)
		})
}

func (s spreadRows) Get(ctx context.Context, t *tables.Table, keys []tables.Row) ([]tables.Row, error) {
	each := make([][]tables.Row, len(s.dbs))
	err := s.byHome(ctx, len(keys), func(i int) likes.Item { return tables.SlotItem(t, keys[i]) }, false, func(ctx context.Context, p part) error {
		return s.tables(p.database).Snapshot(ctx, func(db tables.Reader) error {
			own := pick(p, keys)
			if l, err := tables.LayoutOf(ctx, db); err != nil || slices.ContainsFunc(own, func(key tables.Row) bool { return l.Of(t, key) != p.database }) {
				return cmp.Or(err, errElsewhere)
			}
			rows, err := db.Get(ctx, t, own)
			each[p.database] = append(each[p.database], rows...)
			return err
		})
	})
	return slices.SortedFunc(slices.Values(slices.Concat(each...)), t.Compare), err
}

// RouteRows divides a batch of a [tables.Spreadable] table among the databases that own its rows, and calls write for
// the parts concurrently. If a database has given up a part's rows, that part is divided again.
func (s *Store) RouteRows(ctx context.Context, b tables.Batch, write func(ctx context.Context, database int, part tables.Batch) error) error {
	rows := slices.Concat(b.Put, b.Delete)
	return s.byHome(ctx, len(rows), func(i int) likes.Item { return tables.SlotItem(b.Table, rows[i]) }, false, func(ctx context.Context, p part) error {
		puts, _ := slices.BinarySearch(p.at, len(b.Put))
		own := pick(p, rows)
		return write(ctx, p.database, tables.Batch{Table: b.Table, Put: own[:puts], Delete: own[puts:], SkipErased: b.SkipErased, Owned: true})
	})
}
