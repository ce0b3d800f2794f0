package likes

import (
	"context"
	"slices"
)

// PageReader is a [Service] that reads several counters without extra round trips. The result for counters[c] and
// items[i] is stored in out[c*len(items)+i]. The caller supplies out with exactly that many elements, and may reuse it.
type PageReader interface {
	// PageCounts is [Service.Counts] for several counters.
	PageCounts(ctx context.Context, counters []Counter, items []Item, seen []Version, out []Count)
	// PageHas is [Service.Has] for several counters.
	PageHas(ctx context.Context, counters []Counter, user UserID, items []Item, seen []Version, out []Membership)
}

// Pages returns the service itself if it is a [PageReader], and otherwise one that asks it for each counter.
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

// ValidCountsPage checks the arguments of [PageReader.PageCounts]. If they are invalid, it fills out with the error.
func ValidCountsPage(counters []Counter, items []Item, out []Count) bool {
	for _, c := range counters {
		if err := CheckCounts(c, items); err != nil {
			copy(out, slices.Repeat([]Count{{Err: err}}, len(out)))
			return false
		}
	}
	return true
}

// ValidHasPage is [ValidCountsPage] for [PageReader.PageHas].
func ValidHasPage(counters []Counter, user UserID, items []Item, out []Membership) bool {
	for _, c := range counters {
		if err := CheckHas(c, user, items); err != nil {
			copy(out, slices.Repeat([]Membership{{Err: err}}, len(out)))
			return false
		}
	}
	return true
}
