package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
)

// The two paging queries read in primary key order, so they need no sort and can stop at the limit. The counters table
// is read for one kind of counter at a time, which skips the rows of tallies.
const (
	selectCounterPage statement = `SELECT counter, item_type, item_id, count FROM counters
		WHERE counter = ? AND (item_type, item_id) > (?, ?)
		ORDER BY item_type, item_id LIMIT ?`
	selectEdgePage statement = `SELECT counter, item_type, item_id, sum(liked) FROM edges
		WHERE (counter, item_type, item_id) > (?, ?, ?)
		GROUP BY counter, item_type, item_id
		ORDER BY counter, item_type, item_id LIMIT ?`

	selectDrift statement = `SELECT c.count, c.version, (SELECT count(*) FROM edges AS e
			WHERE e.counter = k.column1 AND e.item_type = k.column2 AND e.item_id = k.column3 AND e.liked = 1)
		FROM (VALUES (?,?,?)) AS k LEFT JOIN counters AS c
		ON c.counter = k.column1 AND c.item_type = k.column2 AND c.item_id = k.column3`

	countCounters statement = `SELECT count(*) FROM counters WHERE counter = ?`
)

// keyCount is a counter's key with either its stored count or its number of edges.
type keyCount struct {
	store.Key
	n int64
}

// Audit compares the next counters in one snapshot; see [store.Auditor].
// Writers do not wait for it.
func (s *Store) Audit(ctx context.Context, after store.Key, limit int) (store.Audit, error) {
	var stored, counted []keyCount
	err := s.snapshot(ctx, "audit counters", func(r *conn) error {
		for _, c := range likes.PossibleSetCounters() {
			from := store.Key{Counter: c}
			switch {
			case c < after.Counter || len(stored) == limit:
				continue
			case c == after.Counter:
				from = after
			}
			page, err := r.auditPage(ctx, selectCounterPage, from, limit-len(stored))
			if err != nil {
				return err
			}
			stored = append(stored, page...)
		}
		var err error
		counted, err = r.auditPage(ctx, selectEdgePage, after, limit)
		return err
	})
	if err != nil {
		return store.Audit{}, err
	}
	return merge(stored, counted, limit), nil
}

// auditPage reads one page of stored counts or of edge totals, depending on the statement.
func (c *conn) auditPage(ctx context.Context, page statement, after store.Key, limit int) ([]keyCount, error) {
	var all []keyCount
	c.bindKey(after)
	c.bind(int64(limit))
	err := c.query(ctx, page, 1, func(v []driver.Value) {
		all = append(all, keyCount{keyOf(v), number(v[3])})
	})
	return all, err
}

// merge compares the stored counts with the numbers of edges, for the lowest keys in the two lists. It stops after
// limit keys. Both lists were read from the same start with that limit, so neither was cut off before that point. A
// key that is missing from a list is therefore also missing from its table.
func merge(stored, counted []keyCount, limit int) store.Audit {
	var a store.Audit
	for a.Checked < limit && len(stored)+len(counted) > 0 {
		var d store.Drift
		order := compareHeads(stored, counted)
		if order <= 0 {
			d.Key, d.Stored = stored[0].Key, stored[0].n
			stored = stored[1:]
		}
		if order >= 0 {
			d.Key, d.Edges = counted[0].Key, counted[0].n
			counted = counted[1:]
		}
		d.Missing = order > 0
		add(&a, d)
		a.Next = d.Key
	}
	if a.Checked < limit {
		a.Next = store.Key{}
	}
	return a
}

// compareHeads compares the first keys of a and b. An empty list sorts last. At least one list must not be empty.
func compareHeads(a, b []keyCount) int {
	switch {
	case len(a) == 0:
		return 1
	case len(b) == 0:
		return -1
	}
	return a[0].Compare(b[0].Key)
}

// add appends a checked counter to the audit, along with its drift if it has any. A missing counter row is not a
// drift if all of the item's edges are unlikes.
func add(a *store.Audit, d store.Drift) {
	a.Checked++
	a.Keys = append(a.Keys, d.Key)
	if d.Stored != d.Edges {
		a.Drifts = append(a.Drifts, d)
	}
}

// AuditItem compares the given counters in one snapshot; see [store.Auditor].
func (s *Store) AuditItem(ctx context.Context, keys []store.Key) (store.Audit, error) {
	if err := store.CheckAudit(keys...); err != nil {
		return store.Audit{}, err
	}
	var a store.Audit
	err := s.snapshot(ctx, "audit counters", func(r *conn) error {
		for _, k := range keys {
			d, _, err := r.drift(ctx, k)
			if err != nil {
				return err
			}
			if !d.Missing || d.Edges > 0 {
				add(&a, d)
			}
		}
		return nil
	})
	if err != nil {
		return store.Audit{}, err
	}
	return a, nil
}

// drift compares one counter with its edges, and also returns the counter's stored row.
func (c *conn) drift(ctx context.Context, k store.Key) (store.Drift, store.CountRow, error) {
	d := store.Drift{Key: k}
	var row store.CountRow
	c.bindKey(k)
	err := c.query(ctx, selectDrift, 1, func(v []driver.Value) {
		d.Missing = v[0] == nil
		d.Stored, d.Edges = number(v[0]), number(v[2])
		row.N, row.Version.N = d.Stored, number(v[1])
	})
	return d, row, err
}

// Repair sets a counter to the number of its edges; see [store.Auditor]. It counts and updates in one
// transaction on the only write connection, so no other write or repair can come in between. Writers wait while
// the item's edges are counted (about 0.1 s per million).
func (s *Store) Repair(ctx context.Context, k store.Key) (store.Drift, error) {
	if err := store.CheckAudit(k); err != nil {
		return store.Drift{}, err
	}
	if err := s.OutdateEdges(ctx); err != nil {
		return store.Drift{}, err
	}
	var d store.Drift
	err := s.writeWithDirtyRow(ctx, "repair counter", nil, func(ctx context.Context, w *conn) error {
		s.dirty.addKey(store.CacheKeyOf(k)) // refresh the cache even without drift; see [store.DirtyLog]
		var row store.CountRow
		var err error
		if d, row, err = w.drift(ctx, k); err != nil || d.Stored == d.Edges {
			return err
		}
		row.N = d.Edges
		row.Version.N++
		return w.storeCounters(ctx, []store.Key{k}, []store.CountRow{row})
	})
	if err != nil {
		return store.Drift{}, err
	}
	return d, outbox.RecordRepair(ctx, s, k)
}

// Estimate returns the number of counters that a full audit would check; see [store.Auditor].
func (s *Store) Estimate(ctx context.Context) (int64, error) {
	var n int64
	err := s.read(ctx, "count counters", func(r *conn) error {
		for _, c := range likes.PossibleSetCounters() {
			r.bind(int64(c))
			if err := r.query(ctx, countCounters, 1, func(v []driver.Value) { n += number(v[0]) }); err != nil {
				return err
			}
		}
		return nil
	})
	return n, err
}
