package config

import (
	"fmt"
	"net"
	"slices"
	"time"
)

// Redis configures the shared cache of tiers 2 and up. Everything in that cache is also stored elsewhere.
type Redis struct {
	Addrs      []string      `mapstructure:"addrs" doc:"HOST:PORT of a Redis, or of nodes of a Redis Cluster, which is detected"`
	URL        Secret        `mapstructure:"url" doc:"instead of addrs: redis://user:password@host:port, or rediss:// for TLS; prefer LIKECTL_REDIS_URL"`
	Username   string        `mapstructure:"username" doc:"ACL user; empty: default"`
	Password   Secret        `mapstructure:"password" doc:"password; prefer LIKECTL_REDIS_PASSWORD"`
	TLS        bool          `mapstructure:"tls" doc:"connect by TLS"`
	CAFile     string        `mapstructure:"ca_file" doc:"PEM file of the certificate authorities to trust; empty: the system's"`
	CertFile   string        `mapstructure:"cert_file" doc:"PEM file of a client certificate; empty: none"`
	KeyFile    string        `mapstructure:"key_file" doc:"PEM file of that certificate's private key"`
	MaxConns   int           `mapstructure:"max_conns" doc:"connections of this instance to each node"`
	Timeout    time.Duration `mapstructure:"timeout" doc:"limit of one round trip; then the read goes to the database"`
	CounterTTL time.Duration `mapstructure:"counter_ttl" doc:"how long a count is kept without being written, give or take a tenth"`
	RecentTTL  time.Duration `mapstructure:"recent_ttl" doc:"how long the state of an edge that was written is kept"`
	AppliedTTL time.Duration `mapstructure:"applied_ttl" doc:"from tier 3 on, how long that state is still kept once the edge is stored; 0s: all of recent_ttl"`
	Sentinel   Sentinel      `mapstructure:"sentinel" doc:"finding the master through Redis Sentinel"`

	TLSSkipVerify bool `mapstructure:"tls_skip_verify" doc:"accept any certificate, for a service that signs its own; prefer ca_file"`

	FilterAddrs    []string `mapstructure:"filter_addrs" doc:"from tier 4 on, HOST:PORT of a Redis or cluster for the Bloom filters alone; empty: they are in addrs"`
	FilterPassword Secret   `mapstructure:"filter_password" doc:"its password, if that differs; prefer LIKECTL_REDIS_FILTER_PASSWORD"`
}

// Sentinel configures how to find the Redis master through Redis Sentinel.
type Sentinel struct {
	Master   string `mapstructure:"master" doc:"name of the master; if set, redis.addrs are the sentinels"`
	Username string `mapstructure:"username" doc:"ACL user of the sentinels; empty: default"`
	Password Secret `mapstructure:"password" doc:"password of the sentinels; prefer LIKECTL_REDIS_SENTINEL_PASSWORD"`
}

// Near configures the in-process cache, which is consulted before Redis.
type Near struct {
	Entries   int `mapstructure:"entries" doc:"recently read or written counts kept, in at most half of max_bytes; the rest holds memberships"`
	MaxBytes  int `mapstructure:"max_bytes" doc:"memory for both"`
	ItemBytes int `mapstructure:"item_bytes" doc:"memory for the text ids, visibility and counts of items, which are kept until they change; 210 bytes an item; also at tier 1"`
	// Fresh must not exceed MaxNearFresh, because the service promises clients a maximum staleness.
	Fresh time.Duration `mapstructure:"fresh" doc:"how long an entry is served without asking Redis; below 1s, counts are not kept until they change"`
}

// Items returns the number of items that fit in ItemBytes.
func (n Near) Items() int {
	const record, name = 170, 40 // a text id is cached apart until its item has a record
	return max(n.ItemBytes/(record+name), 1)
}

// MaxNearFresh is the longest time for which the in-process cache serves a value as fresh.
const MaxNearFresh = time.Second

// Spool configures the queue that keeps writes on this machine's disk while the database is down.
type Spool struct {
	MaxEntries int `mapstructure:"max_entries" doc:"operations kept; more are refused"`
	MaxBytes   int `mapstructure:"max_bytes" doc:"bytes of the file; more operations are refused"`
}

// Reconcile schedules the automatic comparison of counters with their edges.
type Reconcile struct {
	Sample       int           `mapstructure:"sample" doc:"most counters compared in one pass, recently written ones first"`
	Every        time.Duration `mapstructure:"every" doc:"interval between passes, across all instances"`
	Tolerance    float64       `mapstructure:"tolerance" doc:"share of a count above which a difference is an error in the log; it is repaired in any case"`
	BigFrom      int           `mapstructure:"big_from" doc:"count above which an active item is compared more often"`
	BigEvery     time.Duration `mapstructure:"big_every" doc:"interval between passes over those items"`
	BigTolerance float64       `mapstructure:"big_tolerance" doc:"tolerance for those"`
	MaxRate      int           `mapstructure:"max_rate" doc:"most counters compared per second; 10000000 also lifts the limit of 1 % of the time"`
}

// The roles of an instance.
const (
	RoleAPI        = "api"
	RoleReconciler = "reconciler"
)

func roles() []string { return []string{RoleAPI, RoleAggregator, RoleReconciler} }

// Has says whether an instance has a role.
func (c Config) Has(role string) bool { return slices.Contains(c.Roles, role) }

func defaultRedis() Redis {
	return Redis{
		Addrs: []string{}, FilterAddrs: []string{}, MaxConns: 32, Timeout: 50 * time.Millisecond,
		CounterTTL: time.Hour, RecentTTL: 24 * time.Hour,
	}
}

func defaultReconcile() Reconcile {
	return Reconcile{
		Sample: 10_000, Every: 5 * time.Minute, Tolerance: 0.01,
		BigFrom: 100_000, BigEvery: 30 * time.Second, BigTolerance: 0.05, MaxRate: 2000,
	}
}

const (
	maxNear   = 10_000_000
	maxSample = 1_000_000
	// minAppliedTTL outlasts a read that saw the database just before the edge was stored.
	minAppliedTTL = 10 * time.Second
)

const needsTLS = "is false, so ca_file, cert_file and key_file would be ignored: set it to true"

func (c Config) checkTier2(report func(ok bool, key, want string)) {
	for i, a := range c.Redis.Addrs {
		host, _, err := net.SplitHostPort(a)
		report(err == nil && host != "" && isAddress(a), "redis.addrs", notAnAddress(i, a, "6379"))
	}
	report(c.Redis.TLS || c.Redis.CAFile+c.Redis.CertFile+c.Redis.KeyFile == "", "redis.tls", needsTLS)
	report(!c.Redis.TLSSkipVerify || c.Redis.CAFile == "", "redis.tls_skip_verify", "and redis.ca_file exclude each other: leave out one of them")
	report(c.Redis.AppliedTTL == 0 || c.Redis.AppliedTTL >= minAppliedTTL, "redis.applied_ttl", fmt.Sprintf("want 0s, or at least %v", minAppliedTTL))
	report(c.Near.Entries <= maxNear, "near.entries", fmt.Sprintf("want at most %d", maxNear))
	report(c.Near.Fresh <= MaxNearFresh, "near.fresh", fmt.Sprintf("want at most %v", MaxNearFresh))
	report(c.Reconcile.Sample <= maxSample, "reconcile.sample", fmt.Sprintf("want at most %d", maxSample))
	for key, share := range map[string]float64{"reconcile.tolerance": c.Reconcile.Tolerance, "reconcile.big_tolerance": c.Reconcile.BigTolerance} {
		report(share > 0 && share < 1, key, "want a share above 0 and below 1, such as 0.01")
	}
	report(len(c.Roles) > 0, "roles", "want at least one")
	for _, role := range c.Roles {
		report(slices.Contains(roles(), role), "roles", fmt.Sprintf("%q is not a role, want some of %v", role, roles()))
	}
	alone := !slices.ContainsFunc(c.Roles, func(role string) bool { return role != RoleAggregator })
	report(c.Needs().Log || len(c.Roles) == 0 || !alone, "roles", fmt.Sprintf("an aggregator alone does nothing at tier %d, which has no log", c.Tier))
}
