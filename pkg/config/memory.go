package config

import (
	"likectl/pkg/api/httpserver"
	"likectl/pkg/base/cache/memlimit"
)

// MemoryBudget returns the bytes that Go may use: the lower of GOMEMLIMIT and four fifths of the container's or machine's
// memory. The last fifth is for the program's code, sockets and SQLite. Without either limit, it returns math.MaxInt64.
func MemoryBudget() int64 { return memlimit.Budget() }

// fitConnections lowers the limit of connections, so that they take at most half of a budget.
func (c *Config) fitConnections(budget int64) {
	const fewest = 512
	c.HTTP.MaxConnections = int(min(int64(c.HTTP.MaxConnections), max(budget/2/httpserver.ConnBytes, fewest)))
}

// fitCaches shrinks the caches, so that they fill about half of a budget. The garbage collector needs the rest.
func (c *Config) fitCaches(budget int64) {
	const (
		withoutCaches = 32 << 20
		forFullSize   = 768 << 20
		leastShare    = 1.0 / 64
	)
	share := max(float64(budget-withoutCaches)/forFullSize, leastShare)
	if share >= 1 {
		return
	}
	for _, size := range []*int{&c.Near.ItemBytes, &c.Near.MaxBytes, &c.Visibility.MaxEntries, &c.Limits.MaxKeys, &c.Auth.Cache} {
		*size = int(float64(*size) * share)
	}
}
