package tier4

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// keysAfter returns up to limit counters of all databases, in key order.
func (s *Store) keysAfter(ctx context.Context, after store.Key, limit int) (keys []store.Key, err error) {
	home := s.Slots()
	for n, l := range s.ledgers {
		for from, enough := after, len(keys)+limit; len(keys) < enough; {
			some, err := l.CountKeys(ctx, from, limit)
			if err != nil {
				return nil, err
			}
			for _, from = range some {
				if home.Database(from.Item) == n { // skip rows that a slot move left behind
					keys = append(keys, from)
				}
			}
			if len(some) < limit {
				break
			}
		}
	}
	slices.SortFunc(keys, store.Key.Compare)
	return keys[:min(len(keys), limit)], nil
}

// registersFirst is a special cursor. It means that an audit has checked all counters and must now scan the edge store.
// During that scan, the cursor is the key of the last stripe read.
var registersFirst = store.Key{Counter: -1}

// Audit implements [store.Auditor] in two passes, since the edge store cannot be scanned in key order. The first pass
// checks the counters. The second scans the edge store for items that have lost their counter.
func (s *Store) Audit(ctx context.Context, after store.Key, limit int) (a store.Audit, err error) {
	if limit < 1 {
		return a, likes.Errorf(likes.ErrInvalid, "an audit of %d counters, want 1 or more", limit)
	}
	if s.InSecondPass(after) {
		return s.AuditUncounted(ctx, s.cfg.Registers, after, limit)
	}

	keys, err := s.keysAfter(ctx, after, limit)
	if err != nil {
		return a, err
	}
	a, err = s.AuditItem(ctx, keys)
	a.Next = registersFirst
	if len(keys) == limit {
		a.Next = keys[limit-1]
	}
	return a, err
}

// InSecondPass reports whether a cursor of [Store.Audit] belongs to its scan of the edge store.
func (s *Store) InSecondPass(cursor store.Key) bool {
	_, stripe := cursor.Whole()
	return cursor == registersFirst || stripe >= 0
}

// EdgeRegisters returns the edge store.
func (s *Store) EdgeRegisters() store.Registers { return s.cfg.Registers }

// AuditUncounted finds items that have edges but no counter. Each call scans one page of Cassandra partitions, starting
// after the given cursor. The r argument is the edge store or a range of it.
func (s *Store) AuditUncounted(ctx context.Context, r store.Registers, after store.Key, limit int) (a store.Audit, err error) {
	if after == registersFirst {
		after = store.Key{}
	}
	var stripes []store.Key
	err = s.ledgers[0].ask(ctx, func(ctx context.Context, _ store.Registers) (err error) {
		stripes, err = r.ScanItems(ctx, after, limit)
		return err
	})
	if err != nil {
		return a, err
	}

	// Keep the items that have no counter, each once.
	var uncounted []store.Key
	err = s.each(len(stripes), func(i int) likes.Item { return stripes[i].Item }, func(l *Ledger, at []int) error {
		q := store.CountQuery{Topic: s.cfg.Topic}
		for _, i := range at {
			whole, _ := stripes[i].Whole()
			q.Keys = append(q.Keys, whole)
		}
		snap, err := l.ReadCounts(ctx, q)
		for n := 0; err == nil && n < len(at); n++ {
			first := false
			if snap.Counts[n].Version == 0 {
				first, err = l.firstStripe(ctx, stripes[at[n]])
			}
			if first {
				uncounted = append(uncounted, q.Keys[n])
			}
		}
		return err
	})
	if err != nil {
		return a, err
	}

	a, err = s.AuditItem(ctx, uncounted)
	if len(stripes) == limit {
		a.Next = stripes[limit-1]
	}
	return a, err
}

// firstStripe reports whether stripe k holds the item's edge with the lowest user id. A scan sees an item once per
// stripe, and uses this test to handle the item only once.
func (l *Ledger) firstStripe(ctx context.Context, k store.Key) (bool, error) {
	whole, stripe := k.Whole()
	rs, _, err := l.byItem(ctx, whole, 0, 1)
	return len(rs) > 0 && l.cfg.Layout.StripeOf(l.cfg.Layout.Partition(rs[0].Edge)) == stripe, err
}

// AuditItem implements [store.Auditor].
func (s *Store) AuditItem(ctx context.Context, keys []store.Key) (a store.Audit, err error) {
	if err := store.CheckAudit(keys...); err != nil {
		return a, err
	}
	err = s.each(len(keys), func(i int) likes.Item { return keys[i].Item }, func(l *Ledger, at []int) error {
		return l.audit(ctx, pick(keys, at), &a)
	})
	return a, err
}

// sample returns up to n counters of each database, and an estimate of the total number of counters.
func (s *Store) sample(ctx context.Context, n int) (keys []store.Key, total int64, err error) {
	for _, l := range s.ledgers {
		some, of, err := l.SampleCounts(ctx, n)
		if err != nil {
			return nil, 0, err
		}
		sampled := int64(len(some))
		some = slices.DeleteFunc(some, func(k store.Key) bool { return s.Of(k.Item) != l })
		keys = append(keys, some...)
		total += of * int64(len(some)) / max(1, sampled)
	}
	return keys, total, nil
}

// Sample implements [store.Sampler].
func (s *Store) Sample(ctx context.Context, n int) ([]store.Key, error) {
	keys, _, err := s.sample(ctx, n)
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	return keys[:min(n, len(keys))], err
}

// estimateFrom is the number of counters sampled for an estimate.
const estimateFrom = 1000

// Estimate implements [store.Auditor].
func (s *Store) Estimate(ctx context.Context) (int64, error) {
	_, total, err := s.sample(ctx, estimateFrom)
	return total, err
}

// EstimateEdges implements [store.Walker].
func (s *Store) EstimateEdges(ctx context.Context, c likes.Counter) (int64, error) {
	return s.extrapolate(ctx, func(k store.Key, count int64) float64 { return float64(count * one(c == 0 || c == k.Counter)) })
}

// EstimateSecondPass returns about how many stripes have edges.
func (s *Store) EstimateSecondPass(ctx context.Context) (int64, error) {
	stripes := float64(max(1, s.cfg.Layout.Stripes))
	return s.extrapolate(ctx, func(_ store.Key, count int64) float64 {
		emptyFraction := math.Pow(1-1/stripes, float64(max(1, count)))
		return stripes * (1 - emptyFraction)
	})
}

// extrapolate estimates the sum of a value over all counters, from a sample.
func (s *Store) extrapolate(ctx context.Context, value func(k store.Key, count int64) float64) (int64, error) {
	keys, total, err := s.sample(ctx, estimateFrom)
	if err != nil || len(keys) == 0 {
		return 0, err
	}
	var sum float64
	err = s.each(len(keys), func(i int) likes.Item { return keys[i].Item }, func(l *Ledger, at []int) error {
		snap, err := l.ReadCounts(ctx, store.CountQuery{Topic: s.cfg.Topic, Keys: pick(keys, at)})
		for _, row := range snap.Counts {
			sum += value(row.Key, row.N)
		}
		return err
	})
	return int64(sum * float64(total) / float64(len(keys))), err
}
