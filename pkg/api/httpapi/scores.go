package httpapi

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"likectl/pkg/likes"
)

// This file computes values that are not stored: the score of a group of counters, and the sum of a count and its
// imported starting total. They are computed for each response, because a stored count of likes must equal the number
// of edges. Reconciliation would treat any difference as drift.

// expand appends the counters that one name in the counter_types parameter selects. If the name is that of a score, it
// selects every counter of that score.
func (cs counters) expand(list []likes.Counter, name []byte) ([]likes.Counter, error) {
	before := len(list)
	for _, c := range cs {
		if c.Weight != 0 && c.score() == string(name) {
			list = append(list, c.Counter)
		}
	}
	if len(list) > before {
		return list, nil
	}
	c, err := cs.parse(name)
	return append(list, c), err
}

// scored returns the names of the scores.
func (cs counters) scored() (names []string) {
	for _, c := range cs {
		if c.Weight != 0 && !slices.Contains(names, c.score()) {
			names = append(names, c.score())
		}
	}
	return names
}

// appendScores appends each score. The slice named read holds the available counters, and count(i) returns the count of
// read[i]. A score is skipped if it needs any other counter.
func (cs counters) appendScores(b []byte, read []likes.Counter, count func(int) int64) []byte {
scores:
	for _, name := range cs.scored() {
		var score int64
		for _, c := range cs {
			if c.score() != name || c.Weight == 0 {
				continue
			}
			i := slices.Index(read, c.Counter)
			if i < 0 {
				continue scores
			}
			score += int64(c.Weight) * count(i)
		}
		b = strconv.AppendInt(append(appendString(separate(b), name), ':'), score, 10)
	}
	return b
}

// appendWeights appends the member "weights", if groups have scores. With it, a client can show a vote's effect at once.
func (cs counters) appendWeights(b []byte) []byte {
	inGroupScore := func(c Counter) bool { return c.Weight != 0 && c.Score == "" }
	if !slices.ContainsFunc(cs, inGroupScore) {
		return b
	}
	b = append(b, `,"weights":{`...)
	for _, c := range cs {
		if inGroupScore(c) {
			b = strconv.AppendInt(append(appendString(separate(b), c.Name), ':'), int64(c.Weight), 10)
		}
	}
	return append(b, '}')
}

// withStartingTotals returns the counters, followed by those that hold their starting totals.
func (cs counters) withStartingTotals(read []likes.Counter) []likes.Counter {
	for _, c := range cs {
		if c.StartingTotals != 0 && slices.Contains(read, c.Counter) && !slices.Contains(read, c.StartingTotals) {
			read = append(slices.Clip(read), c.StartingTotals)
		}
	}
	return read
}

// addStartingTotals adds each item's imported starting total, if any, to its count. It accepts up to [likes.MaxRead] items.
func (a *API) addStartingTotals(ctx context.Context, counter likes.Counter, items []likes.Item, counts []likes.Count) {
	for _, c := range a.cfg.Counters {
		if c.Counter != counter || c.StartingTotals == 0 || len(items) == 0 {
			continue
		}
		for i, start := range a.cfg.Service.Counts(ctx, c.StartingTotals, items, nil) {
			addStartingTotal(&counts[i], start)
		}
	}
}

// addStartingTotal adds one total. If that is stale, so is the sum.
func addStartingTotal(count *likes.Count, start likes.Count) {
	count.N += start.N
	count.Err = cmp.Or(count.Err, start.Err)
	if start.Source != likes.FromStale {
		return
	}
	count.Source = likes.FromStale
	if start.AsOf.Before(count.AsOf) {
		count.AsOf = start.AsOf
	}
}

// addStartingTotalsToResults adds the imported starting totals to the counts in the results of ws.
func (a *API) addStartingTotalsToResults(ctx context.Context, ws []write) {
	for _, c := range a.cfg.Counters {
		if c.StartingTotals == 0 {
			continue
		}
		var counted []*write
		for _, w := range remaining(ws) {
			if w.Edge.Counter == c.Counter && w.result.Outcome != likes.Accepted {
				counted = append(counted, w)
			}
		}
		for part := range slices.Chunk(counted, likes.MaxRead) {
			items, counts := make([]likes.Item, len(part)), make([]likes.Count, len(part))
			for i, w := range part {
				items[i], counts[i] = w.Edge.Item, w.result.Count
			}
			a.addStartingTotals(ctx, c.Counter, items, counts)
			for i, w := range part {
				w.result.Count = counts[i]
			}
		}
	}
}
