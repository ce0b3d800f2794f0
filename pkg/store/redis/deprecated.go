package redis

import (
	"time"
)

// Default returns a configuration for the addresses.
//
// Deprecated: use [likectl/pkg/config.Redis.Store].
func Default(addrs ...string) Config {
	return Config{
		Addrs: addrs, MaxConns: 32, Timeout: 50 * time.Millisecond,
		CounterTTL: time.Hour, RecentTTL: 24 * time.Hour,
	}
}
