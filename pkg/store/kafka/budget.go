package kafka

import "sync"

const (
	// budgetFetches, times MaxFetch, is the number of fetched bytes that a log's lagging readers hold together.
	budgetFetches = 32
	// budgetShares is the divisor of the free budget that gives one fetch's size. Readers that keep fetching thus end up with
	// equal shares.
	budgetShares = 16
	// minFetch is the size of a fetch when the budget is used up. A broker sends one whole batch in any case.
	minFetch = 4 << 10
	// keptBuffer is the capacity up to which a reader keeps a buffer that it hardly uses.
	keptBuffer = 4 << 10
)

// fetchBudget divides memory among lagging readers. It never blocks, so a stalled reader cannot stop the others.
type fetchBudget struct {
	mu   sync.Mutex
	used int
}

// take reserves the bytes of one fetch.
func (b *fetchBudget) take(maxFetch int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	free := budgetFetches*maxFetch - b.used
	size := min(maxFetch, max(minFetch, free/budgetShares))
	b.used += size
	return size
}

func (b *fetchBudget) release(size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= size
}
