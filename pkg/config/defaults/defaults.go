// Package defaults holds the default settings that pkg/config shares with a service inside another program.
package defaults

import (
	"net/netip"
	"strings"
	"time"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/access/visibility"
	"likectl/pkg/base/batch"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writepath"
)

const (
	// StatementTimeout is postgres.statement_timeout.
	StatementTimeout = 3 * time.Second
	// ChangeRetention is changes.retention.
	ChangeRetention = 72 * time.Hour
	// LogRetention is a typical value. It appears on erasure receipts, so operators should set their actual period.
	LogRetention = 7 * 24 * time.Hour
	// BackupRetention is like LogRetention, for backups.
	BackupRetention = 30 * 24 * time.Hour
	// LimitKeys lets each rate limiter track 65,536 users in 10 MB. One database handles about 1,000 writes a
	// second. Even if each write comes from a new user, the limiter remembers every user for the whole one-minute
	// window.
	LimitKeys = 1 << 16
)

// ItemTypes returns items.types.
func ItemTypes() map[string]int { return map[string]int{"post": 1, "reel": 2, "comment": 3} }

// TrustedProxies returns limits.trusted_proxies: the loopback, private, shared (RFC 6598) and link-local networks. A
// peer with such an address is not on the internet, and is usually a proxy.
func TrustedProxies() []string {
	return []string{"127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "::1/128", "fc00::/7"}
}

// ParseProxies parses limits.trusted_proxies as networks. For a bad entry, it returns an ErrInvalid error that names the entry.
func ParseProxies(entries []string) ([]netip.Prefix, error) {
	proxies := make([]netip.Prefix, 0, len(entries))
	for i, text := range entries {
		if !strings.Contains(text, "/") {
			if addr, err := netip.ParseAddr(text); err == nil && addr.Zone() == "" {
				proxies = append(proxies, netip.PrefixFrom(addr, addr.BitLen()))
				continue
			}
		}
		p, err := netip.ParsePrefix(text)
		if err != nil || p.Bits() == 0 {
			return nil, likes.Errorf(likes.ErrInvalid, "limits.trusted_proxies[%d]: %q: want an address or a network, such as 10.0.0.0/8", i, text)
		}
		proxies = append(proxies, p.Masked())
	}
	return proxies, nil
}

// Writes returns the settings for batching writes.
func Writes() writepath.Config {
	return writepath.Config{
		// Sixteen lanes keep a fast cloud volume busy. A store in memory uses two of them.
		Issue:  batch.Config{Lanes: 16, MaxBatch: 512, MaxQueue: 8192, FlushTimeout: 5 * time.Second},
		Replay: batch.Config{Lanes: 1, MaxBatch: 1000, MaxQueue: 16384, FlushTimeout: 30 * time.Second},
		// A client waits for a view to be stored, just as for a like, so the timeout equals that of Issue. One lane
		// is enough, because views are written in larger batches.
		Tally:     batch.Config{Lanes: 1, MaxBatch: 1000, MaxQueue: 16384, FlushTimeout: 5 * time.Second},
		Retention: 7 * 24 * time.Hour,
	}
}

// Visibility returns the settings of the visibility cache. Its 262,144 entries take about 65 MB.
func Visibility() visibility.Config {
	return visibility.Config{Cache: time.Second, MaxEntries: 1 << 18, Stale: 5 * time.Minute}
}

// UserLimits returns the rate limits of a user, by name.
func UserLimits() map[string]ratelimit.Limit {
	clicks := ratelimit.Limit{Max: 100, Window: time.Minute}
	return map[string]ratelimit.Limit{
		"like": clicks, "unlike": clicks, "save": clicks, "unsave": clicks, "share": clicks,
		"view": {Max: 600, Window: time.Minute}, "new_item": {Max: 600, Window: time.Hour},
	}
}
