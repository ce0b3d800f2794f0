package config

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/base/fileio"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sharding/shard"
)

// Cassandra configures the store that holds the edges from tier 4 on.
type Cassandra struct {
	Addrs       []string      `mapstructure:"addrs" doc:"HOST:PORT of some nodes"`
	Keyspace    string        `mapstructure:"keyspace" doc:"keyspace of the edges; likectl schema up creates it"`
	Datacenter  string        `mapstructure:"datacenter" doc:"the only data centre whose nodes are used"`
	Replication int           `mapstructure:"replication" doc:"replicas of each edge, when the keyspace is created"`
	Username    string        `mapstructure:"username" doc:"user; empty: no login"`
	Password    Secret        `mapstructure:"password" doc:"password; prefer LIKECTL_CASSANDRA_PASSWORD"`
	TLS         bool          `mapstructure:"tls" doc:"connect by TLS"`
	CAFile      string        `mapstructure:"ca_file" doc:"PEM file of a private certificate authority; empty: the system's"`
	CertFile    string        `mapstructure:"cert_file" doc:"PEM file of a client certificate; empty: none"`
	KeyFile     string        `mapstructure:"key_file" doc:"PEM file of that certificate's private key"`
	ServerName  string        `mapstructure:"server_name" doc:"name in the nodes' certificates, or *.DOMAIN; empty: the node's address or a host in addrs"`
	Timeout     time.Duration `mapstructure:"timeout" doc:"time limit of one statement"`
	AllowUnsafe bool          `mapstructure:"allow_unsafe" doc:"serve although commitlog_sync is periodic and a crash loses edges"`
}

// Filter configures the Bloom filters in Redis, from tier 4 on.
type Filter struct {
	Enabled  bool `mapstructure:"enabled" doc:"false: every like and has_liked reads Cassandra"`
	MinKeys  int  `mapstructure:"min_keys" doc:"edges that it is first built for, at 10 bits each; it doubles when it is full"`
	MaxBytes int  `mapstructure:"max_bytes" doc:"size beyond which it does not grow; false positives then become more frequent"`
}

func defaultCassandra() Cassandra {
	return Cassandra{Addrs: []string{}, Keyspace: "likectl", Datacenter: "datacenter1", Replication: 3, Timeout: 2 * time.Second}
}

func defaultFilter() Filter {
	return Filter{Enabled: true, MinKeys: 1_000_000, MaxBytes: 1 << 30}
}

// Layout returns the number of log partitions and, from tier 4 on, the number of stripes per item.
func (c Config) Layout() shard.Layout {
	l := shard.Layout{Partitions: c.Kafka.Partitions}
	if c.Needs().Registers {
		l.Stripes = c.Kafka.Stripes
	}
	return l
}

// CassandraStore returns the Cassandra store's configuration, or ErrInvalid.
func (c Config) CassandraStore() (cassandra.Config, error) {
	k := c.Cassandra
	out := cassandra.Config{
		Addrs: k.Addrs, Keyspace: k.Keyspace, Datacenter: k.Datacenter, Replication: k.Replication, Stripes: c.Kafka.Stripes,
		Username: k.Username, Password: k.Password.Reveal(), Timeout: k.Timeout, AllowUnsafe: k.AllowUnsafe,
	}
	if k.TLS {
		var err error
		if out.RenewTLS, err = fileio.RenewingTLS(k.CAFile, k.CertFile, k.KeyFile); err != nil {
			return out, fmt.Errorf("cassandra.%w", err)
		}
		out.TLS = out.RenewTLS()
		out.TLS.ServerName = k.ServerName
	}
	return out, nil
}

// FilterRedis returns the configuration of the Bloom filters' own Redis, and whether they have one.
func (c Config) FilterRedis() (_ redis.Config, separate bool) {
	r := c.Redis
	r.Addrs = r.FilterAddrs
	r.Password = cmp.Or(r.FilterPassword, r.Password)
	r.Sentinel = Sentinel{}
	hasFilters := c.Needs().Registers && c.Filter.Enabled && !c.Embedded
	return r.Store(), hasFilters && len(r.Addrs) > 0
}

func (c Config) checkTier4(report func(ok bool, key, want string)) {
	check := func(key string, err error) {
		if err != nil {
			report(false, key, err.Error())
		}
	}
	for i, a := range c.Cassandra.Addrs {
		report(isAddress(a), "cassandra.addrs", notAnAddress(i, a, "9042"))
	}
	for i, a := range c.Redis.FilterAddrs {
		report(isAddress(a), "redis.filter_addrs", notAnAddress(i, a, "6379"))
		report(!slices.Contains(c.Redis.Addrs, a), "redis.filter_addrs", "names the Redis of redis.addrs: leave it empty, or name another one")
	}
	check("cassandra", cassandra.CheckNames(c.Cassandra.Keyspace, c.Cassandra.Datacenter))
	report(c.Cassandra.CAFile == "" || c.Cassandra.TLS, "cassandra.ca_file", "has no effect without cassandra.tls")
	report(c.Cassandra.TLS || c.Cassandra.CertFile+c.Cassandra.KeyFile+c.Cassandra.ServerName == "", "cassandra.tls",
		"want true, or cert_file, key_file and server_name have no effect")
	f := c.Filter // each key takes 10 bits, so MaxBytes must be at least 1.25 times MinKeys
	report(!f.Enabled || f.MaxBytes < 1 || f.MaxBytes-f.MinKeys >= f.MinKeys/4, "filter.max_bytes",
		fmt.Sprintf("is too small for the %d edges of filter.min_keys, at 10 bits each: raise it, or lower filter.min_keys", f.MinKeys))
	report(c.Hot.Window >= time.Second && c.Hot.Window <= time.Hour, "hot.window", "want 1s to 1h")
	if c.Needs().Registers && shard.CheckTopic(c.Kafka.Partitions) == nil {
		check("kafka.stripes", c.Layout().Check())
		report(c.Hot.FoldBelow < c.Hot.Threshold, "hot.fold_below", "want less than hot.threshold")
	}
}
