package multidb

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Audit implements [store.Auditor]. Each database audits an equal share of the limit, and so stops at a different key.
// The merged page ends at the lowest of those keys. Results beyond that key are dropped, and the next page audits them
// again. Items are spread evenly over the databases, so little work is repeated.
func (s *Store) Audit(ctx context.Context, after store.Key, limit int) (store.Audit, error) {
	s = s.pinned()
	if limit < 1 {
		return s.dbs[0].Audit(ctx, after, limit)
	}
	parts := make([]store.Audit, len(s.dbs))
	err := s.forEachDB(func(c int, db Member) (err error) {
		parts[c], err = db.Audit(ctx, after, s.limitPerDB(limit))
		return err
	})
	if err != nil {
		return store.Audit{}, err
	}
	var end store.Key // last key of the database that is furthest behind; zero if all have finished
	for _, p := range parts {
		if p.Next != (store.Key{}) && (end == (store.Key{}) || p.Next.Compare(end) < 0) {
			end = p.Next
		}
	}
	all := s.mergeAudits(parts)
	if end != (store.Key{}) {
		beyond := func(k store.Key) bool { return k.Compare(end) > 0 }
		all.Keys = slices.DeleteFunc(all.Keys, beyond)
		all.Drifts = slices.DeleteFunc(all.Drifts, func(d store.Drift) bool { return beyond(d.Key) })
	}
	all.Checked, all.Next = len(all.Keys), end
	return all, nil
}

// mergeAudits merges the audit results of all databases in key order. It drops a database's results for items that another
// database owns.
func (s *Store) mergeAudits(parts []store.Audit) (all store.Audit) {
	for c, p := range parts {
		for _, k := range p.Keys {
			if s.owns(c, k.Item) {
				all.Keys = append(all.Keys, k)
			}
		}
		for _, d := range p.Drifts {
			if s.owns(c, d.Item) {
				all.Drifts = append(all.Drifts, d)
			}
		}
	}
	slices.SortFunc(all.Keys, store.Key.Compare)
	slices.SortFunc(all.Drifts, func(a, b store.Drift) int { return a.Compare(b.Key) })
	all.Checked = len(all.Keys)
	return all
}

// AuditItem implements [store.Auditor] with one snapshot per database.
func (s *Store) AuditItem(ctx context.Context, keys []store.Key) (store.Audit, error) {
	s = s.pinned()
	if err := store.CheckAudit(keys...); err != nil {
		return store.Audit{}, err
	}
	parts := s.divide(len(keys), func(i int) likes.Item { return keys[i].Item })
	audits := make([]store.Audit, len(s.dbs))
	errs := runConcurrently(len(parts), func(i int) (err error) {
		p := parts[i]
		audits[p.database], err = s.dbs[p.database].AuditItem(ctx, pick(p, keys))
		return err
	})
	if err := s.readError(parts, errs); err != nil {
		return store.Audit{}, err
	}
	return s.mergeAudits(audits), nil
}

// Repair implements [store.Auditor] in the item's database.
func (s *Store) Repair(ctx context.Context, k store.Key) (store.Drift, error) {
	return s.pinned().dbOf(k.Item).Repair(ctx, k)
}

// Estimate implements [store.Auditor] by summing over the databases.
func (s *Store) Estimate(ctx context.Context) (int64, error) {
	return s.sum(func(db Member) (int64, error) { return db.Estimate(ctx) })
}

// Sample implements [store.Sampler], drawing evenly from the databases. It
// skips unreachable ones, and fails only if all are down.
func (s *Store) Sample(ctx context.Context, n int) ([]store.Key, error) {
	s = s.pinned()
	each := make([][]store.Key, len(s.dbs))
	errs := runConcurrently(len(s.dbs), func(c int) (err error) {
		each[c], err = s.dbs[c].Sample(ctx, n)
		return err
	})
	var keys []store.Key
	answered := false
	for c := range each {
		answered = answered || errs[c] == nil
		for _, k := range each[c] {
			if s.owns(c, k.Item) {
				keys = append(keys, k)
			}
		}
	}
	if !answered {
		return nil, errors.Join(errs...)
	}
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	return keys[:min(n, len(keys))], nil
}
