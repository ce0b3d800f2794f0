package likes

import (
	"context"
	"slices"
)

// PageReader is an optional interface of a [Service], for reading several counters without extra round trips. Its
// methods store the result for counters[c] and items[i] in out[c*len(items)+i]. The length of out must be
// len(counters)*len(items). The caller may reuse the slice.
type PageReader interface {
	// PageCounts is [Service.Counts] for several counters.
	PageCounts(ctx context.Context, counters []Counter, items []Item, seen []Version, out []Count)
	// PageHas is [Service.Has] for several counters.
	PageHas(ctx context.Context, counters []Counter, user UserID, items []Item, seen []Version, out []Membership)
}

// Pages returns s if it implements [PageReader]. Otherwise it returns an adapter that calls s once per counter.
func Pages(s Service) PageReader {
	if p, ok := s.(PageReader); ok {
		return p
	}
	return eachCounter{s}
}

type eachCounter struct{ Service }

func (s eachCounter) PageCounts(ctx context.Context, counters []Counter, items []Item, seen []Version, out []Count) {
	for n, c := range counters {
		copy(out[n*len(items):], s.Counts(ctx, c, items, seen))
	}
}

func (s eachCounter) PageHas(ctx context.Context, counters []Counter, user UserID, items []Item, seen []Version, out []Membership) {
	for n, c := range counters {
		copy(out[n*len(items):], s.Has(ctx, c, user, items, seen))
	}
}

// ValidCountsPage reports whether the arguments of [PageReader.PageCounts] are valid. If they are not, it stores the
// error in every result.
func ValidCountsPage(counters []Counter, items []Item, out []Count) bool {
	for _, c := range counters {
		if err := CheckCounts(c, items); err != nil {
			copy(out, slices.Repeat([]Count{{Err: err}}, len(out)))
			return false
		}
	}
	return true
}

// ValidHasPage is like [ValidCountsPage], but checks the arguments of [PageReader.PageHas].
func ValidHasPage(counters []Counter, user UserID, items []Item, out []Membership) bool {
	for _, c := range counters {
		if err := CheckHas(c, user, items); err != nil {
			copy(out, slices.Repeat([]Membership{{Err: err}}, len(out)))
			return false
		}
	}
	return true
}
