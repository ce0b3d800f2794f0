package toplists

import (
	"maps"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Weights defines a score, which is the weighted sum of some counters.
type Weights map[likes.Counter]int64

// firstScore is higher than all real counters.
const firstScore likes.Counter = 1 << 12

// Counter returns the number that stands for the score in a [Board]. There must be at least one weight.
func (ws Weights) Counter() likes.Counter {
	return firstScore + slices.Min(slices.Collect(maps.Keys(ws)))
}

// Scores holds each score under its [Weights.Counter]. A counter is part of at most one score.
type Scores map[likes.Counter]Weights

// parts returns the stored counters that make up a score or a plain counter.
func (s Scores) parts(c likes.Counter) Weights {
	if c < firstScore {
		return Weights{c: 1}
	}
	return s[c]
}

// of returns the score that a count is part of, and its weight there, which is 0 if there is none.
func (s Scores) of(k store.Key) (store.Key, int64) {
	for score, weights := range s {
		if weight := weights[k.Counter]; weight != 0 {
			return store.Key{Counter: score, Item: k.Item}, weight
		}
	}
	return k, 0
}

// count returns the items with their counts or scores. The function read returns the values of stored counters.
func (s Scores) count(b Board, ids []likes.ItemID, read func([]store.Key) ([]int64, error)) ([]Item, error) {
	items, keys := make([]Item, len(ids)), make([]store.Key, len(ids))
	for i, id := range ids {
		items[i].ID, keys[i].Item = id, likes.Item{Type: b.Type, ID: id}
	}
	for counter, weight := range s.parts(b.Counter) {
		for i := range keys {
			keys[i].Counter = counter
		}
		counts, err := read(keys)
		if err != nil {
			return nil, err
		}
		for i, n := range counts {
			items[i].Count += weight * n
		}
	}
	return items, nil
}
