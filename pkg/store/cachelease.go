package store

import (
	"context"
	"time"
)

// CacheLeases is a database that admits one cache server at a time.
type CacheLeases interface {
	// LeaseCache takes or renews a lease. It also returns the server that had it before, if any.
	LeaseCache(context.Context, CacheLease) (held bool, before string, err error)
	// CacheServer returns the server whose lease was renewed within the TTL, or "".
	CacheServer(ctx context.Context, prefix string, ttl time.Duration) (string, error)
}

// CacheLease asks that a store's cache be kept on one server.
type CacheLease struct {
	// Prefix is that of the keys. The two tiers of a migration have a lease each.
	Prefix string
	// Server asks for the lease. It succeeds Previous at once, as after a failover.
	Server, Previous string
	// TakeExpired lets it also succeed a server whose lease was not renewed for the TTL.
	TakeExpired bool
	TTL         time.Duration
}
