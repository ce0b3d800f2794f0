// Package oldstore generates the likes of a product that has run for years, for benchmarks and tests.
//
// Such a store has its rows in the order of time, so neither a user's likes nor an item's lie together. `likectl import`
// and `restore` sort their input, which hides that. This package therefore writes to the tables directly.
package oldstore

import (
	"math"
	"math/rand/v2"
	"slices"
)

// The full size has about 8 million likes.
const (
	Users = 8000
	Items = 100_000
)

// Like is a user's like of an item. Both are numbered from 1.
type Like struct{ User, Item int64 }

// Histories holds each user's liked items.
type Histories struct {
	items  [][]int64 // by user, sorted
	counts []int32   // by item
}

// Lengths draws the numbers of the users' likes. They are log-normal, with a median of 430 and a mean of 1,000.
func Lengths(users int64) []int {
	const mu, sigma = 6.07, 1.3
	random := rand.New(rand.NewPCG(1, 0))
	lengths := make([]int, users)
	for i := range lengths {
		lengths[i] = int(math.Exp(mu + sigma*random.NormFloat64()))
	}
	return lengths
}

// New gives user n lengths[n-1] likes, spread evenly over the items. The result is the same in every run.
func New(lengths []int, items int64) *Histories {
	h := &Histories{items: make([][]int64, 1+len(lengths)), counts: make([]int32, 1+items)}
	random := rand.New(rand.NewPCG(2, 0))
	for i, length := range lengths {
		liked := map[int64]bool{}
		var own []int64
		for len(own) < min(length, int(items)) {
			item := 1 + random.Int64N(items)
			if !liked[item] {
				liked[item] = true
				own = append(own, item)
				h.counts[item]++
			}
		}
		slices.Sort(own)
		h.items[1+i] = own
	}
	return h
}

// Of returns a user's liked items. Nil Histories have none.
func (h *Histories) Of(user int64) []int64 {
	if h == nil || user >= int64(len(h.items)) {
		return nil
	}
	return h.items[user]
}

// Has reports whether a user likes an item.
func (h *Histories) Has(user, item int64) bool {
	_, found := slices.BinarySearch(h.Of(user), item)
	return found
}

// Count returns the number of an item's likes.
func (h *Histories) Count(item int64) int32 {
	if h == nil || item >= int64(len(h.counts)) {
		return 0
	}
	return h.counts[item]
}

// InOrderOfTime returns all likes, shuffled.
func (h *Histories) InOrderOfTime() []Like {
	var all []Like
	for user, items := range h.items {
		for _, item := range items {
			all = append(all, Like{User: int64(user), Item: item})
		}
	}
	random := rand.New(rand.NewPCG(3, 0))
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}
