package redis

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"likectl/pkg/base/fileio"
)

// Config holds the connection settings and limits. None of the limits can be disabled.
type Config struct {
	// Addrs is the HOST:PORT of one Redis, or of some nodes of a Redis Cluster, which is detected automatically.
	Addrs []string
	// Username and Password are the credentials of an ACL user. They may be empty.
	Username, Password string
	// TLS enables TLS. CAFile is a CA bundle to use instead of the system's. CertFile and KeyFile are a client
	// certificate and its key. All three are paths of PEM files.
	TLS                       bool
	CAFile, CertFile, KeyFile string
	// TLSSkipVerify accepts any certificate of the server.
	TLSSkipVerify bool
	// SentinelMaster is the name of a master monitored by Redis Sentinel. If it is set, Addrs holds the addresses of
	// the sentinels, and SentinelUsername and SentinelPassword are used to log in to them.
	SentinelMaster, SentinelUsername, SentinelPassword string
	// Passive stops Open from loading the Lua script, so that a diagnostic check leaves the server unchanged.
	Passive bool
	// Prefix starts every key, so that installations can share a Redis. It must not contain braces, which would put
	// all keys in one slot.
	Prefix string
	// MaxConns limits the connections to each node, and is at least 1.
	MaxConns int
	// Timeout limits a whole call, including the wait for a connection. It must be at least 1 ms.
	Timeout time.Duration
	// CounterTTL is the TTL of cached counts, and RecentTTL is the TTL of cached edges. Both get 10% jitter, and must
	// be at least [youngTTL].
	CounterTTL, RecentTTL time.Duration
	// Logger gets warnings; nil discards them.
	Logger *slog.Logger
}

const (
	// reloadInterval is the maximum age of the cached cluster topology. With the driver's default, writes would fail
	// for a minute after a failover.
	reloadInterval = 500 * time.Millisecond
	// dialFactor is the dial timeout as a multiple of Timeout. Callers still wait only for Timeout.
	dialFactor = 4
	// maxPrefix keeps keys small.
	maxPrefix = 32
)

// Check validates the configuration without connecting.
func (c Config) Check() error {
	if len(c.Addrs) == 0 {
		return fmt.Errorf("redis: no address, want HOST:PORT, such as 127.0.0.1:6379")
	}
	for i, a := range c.Addrs {
		// Do not quote an invalid address: it may be a URL with a password.
		host, port, err := net.SplitHostPort(a)
		if err != nil || host == "" || port == "" || strings.ContainsAny(a, "/@") {
			return fmt.Errorf("redis: address %d of %d is not HOST:PORT, such as 127.0.0.1:6379", i+1, len(c.Addrs))
		}
	}
	switch {
	case strings.ContainsAny(c.Prefix, "{}") || len(c.Prefix) > maxPrefix:
		return fmt.Errorf("redis: the prefix %.40q of keys, want at most %d bytes and no braces", c.Prefix, maxPrefix)
	case c.MaxConns < 1:
		return fmt.Errorf("redis: %d connections at most, want 1 or more", c.MaxConns)
	case c.Timeout < time.Millisecond:
		return fmt.Errorf("redis: a timeout of %v, want 1ms or more", c.Timeout)
	case c.CounterTTL < youngTTL:
		return fmt.Errorf("redis.counter_ttl is %v, want %v or more", c.CounterTTL, youngTTL)
	case c.RecentTTL < youngTTL:
		return fmt.Errorf("redis.recent_ttl is %v, want %v or more", c.RecentTTL, youngTTL)
	}
	_, err := c.dialer()
	return err
}

func (c Config) dialer() (d *dialer, err error) {
	d = &dialer{timeout: dialFactor * c.Timeout, open: make(map[*socket]bool), dropped: make(map[string]time.Time)}
	if c.TLS {
		d.skipVerify = c.TLSSkipVerify
		if d.tls, err = fileio.RenewingTLS(c.CAFile, c.CertFile, c.KeyFile); err != nil {
			return nil, fmt.Errorf("redis.%w", err)
		}
	}
	return d, nil
}

// clusterOptions returns the driver's configuration.
func clusterOptions(c Config, d *dialer) *driver.ClusterOptions {
	return &driver.ClusterOptions{
		Addrs: c.Addrs, Username: c.Username, Password: c.Password, Dialer: d.dial,
		OnConnect: setName,
		// RESP 2 has no unsolicited push messages.
		Protocol:                 2,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		DisableIdentity:          true,
		DialTimeout:              dialFactor * c.Timeout, DialerRetries: 1,
		ReadTimeout: c.Timeout, WriteTimeout: c.Timeout, PoolTimeout: c.Timeout, ContextTimeoutEnabled: true,
		// Retries are left to callers. Cluster redirects stay enabled, because the rate limiter shares this client.
		MaxRetries: -1, MaxRedirects: 3,
		PoolSize: c.MaxConns, MaxActiveConns: c.MaxConns, PipelinePoolSize: -1,
		ClusterStateReloadInterval: reloadInterval,
	}
}

// setName sets the connection's name, and ignores a rejection by the server. Some managed services disable the CLIENT
// command, and the driver's ClientName option would fail to connect to them.
func setName(ctx context.Context, conn *driver.Conn) error {
	if err := conn.ClientSetName(ctx, "likectl").Err(); !refused(err) {
		return err
	}
	return nil
}
