package workload

import (
	"math"
	"math/rand/v2"
	"sync"
)

// The proportions of the workload "mixed": a like for every 100 items read, and a new item for every 50 likes.
const (
	MixedFeeds = MixedLikes * 100 / FeedSize
	MixedLikes = 50
	MixedItems = 1
)

// Zipf draws a rank from 1 to n by Zipf's law. [rand.Zipf] cannot take the exponent 1.
func Zipf(r *rand.Rand, n int64) int64 {
	return min(n, int64(math.Exp(r.Float64()*math.Log(float64(n+1)))))
}

// Arrivals holds the items that were added under load. All connections to a server share one.
type Arrivals struct {
	// After is the number after which new items are numbered.
	After int64

	mu       sync.Mutex
	numbered int64
	stored   []int64
}

// Next returns the number of a new item.
func (a *Arrivals) Next() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.numbered++
	return a.After + a.numbered
}

// Add makes an item the most popular one. Call it once the server has stored the item.
func (a *Arrivals) Add(item int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stored = append(a.stored, item)
}

// All returns the stored items, oldest first. The caller must not change them.
func (a *Arrivals) All() []int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stored
}

// Ranked returns the item that has a rank in popularity. The newest is first, and the initial items follow in order.
func (a *Arrivals) Ranked(rank int64) int64 {
	all := a.All()
	if n := int64(len(all)); rank <= n {
		return all[n-rank]
	}
	return rank - int64(len(all))
}
