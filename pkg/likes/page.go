package likes

import "context"

// PageReader is a [Service] that reads several counters without extra round trips. The result for counters[c] and
// items[i] is at c*len(items)+i.
type PageReader interface {
	// PageCounts is [Service.Counts] for several counters.
	PageCounts(ctx context.Context, counters []Counter, items []Item, seen []Version) []Count
	// PageHas is [Service.Has] for several counters.
	PageHas(ctx context.Context, counters []Counter, user UserID, items []Item, seen []Version) []Membership
}

// Pages returns the service itself if it is a [PageReader], and otherwise one that asks it for each counter.
func Pages(s Service) PageReader {
	if p, ok := s.(PageReader); ok {
		return p
	}
	return eachCounter{s}
}

type eachCounter struct{ Service }

func (s eachCounter) PageCounts(ctx context.Context, counters []Counter, items []Item, seen []Version) (all []Count) {
	for _, c := range counters {
		all = append(all, s.Counts(ctx, c, items, seen)...)
	}
	return all
}

func (s eachCounter) PageHas(ctx context.Context, counters []Counter, user UserID, items []Item, seen []Version) (all []Membership) {
	for _, c := range counters {
		all = append(all, s.Has(ctx, c, user, items, seen)...)
	}
	return all
}
