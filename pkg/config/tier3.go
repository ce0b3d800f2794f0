package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"likectl/pkg/store/sharding/shard"
)

// Database is one of several databases. Each database stores the items of some hash slots.
type Database struct {
	DSN        Secret `mapstructure:"dsn" doc:"connection string"`
	Slots      string `mapstructure:"slots" doc:"the slots of 0-255 that it has when the first instance starts, such as 0-127 or 0-9,20, empty for a database added later; if no entry has any, they are divided evenly"`
	ReplicaDSN Secret `mapstructure:"replica_dsn" doc:"connection string of its standby, which answers reads while it is down"`
}

// Kafka configures the log of operations, which tiers 3 and up use.
type Kafka struct {
	Addrs           []string      `mapstructure:"addrs" doc:"HOST:PORT of some brokers"`
	Topic           string        `mapstructure:"topic" doc:"topic of the operations; tiers 3 and 4 never share one"`
	DeadLetterTopic string        `mapstructure:"dead_letter_topic" doc:"topic of what could not be applied"`
	Partitions      int           `mapstructure:"partitions" doc:"partitions of both topics, a power of two up to 256, or 4096 from tier 4 on; a topic keeps the number it was created with"`
	Stripes         int           `mapstructure:"stripes" doc:"from tier 4 on: partitions that one item is spread over, and shards of a hot counter; a power of two that never changes"`
	Replication     int           `mapstructure:"replication" doc:"replicas of each partition, when a topic is created"`
	MinISR          int           `mapstructure:"min_isr" doc:"replicas that have an operation before it is acknowledged, when a topic is created"`
	Retention       time.Duration `mapstructure:"retention" doc:"how long operations are kept, when a topic is created; longer than a database may be down"`
	Username        string        `mapstructure:"username" doc:"user; empty: no login"`
	Password        Secret        `mapstructure:"password" doc:"password; prefer LIKECTL_KAFKA_PASSWORD"`
	Mechanism       string        `mapstructure:"mechanism" doc:"how the user logs in: scram-sha-512, scram-sha-256, or plain, which needs tls"`
	TLS             bool          `mapstructure:"tls" doc:"connect by TLS"`
	CAFile          string        `mapstructure:"ca_file" doc:"PEM file of the certificate authorities to trust; empty: the system's"`
	CertFile        string        `mapstructure:"cert_file" doc:"PEM file of a client certificate; empty: none"`
	KeyFile         string        `mapstructure:"key_file" doc:"PEM file of that certificate's private key"`
	Compression     string        `mapstructure:"compression" doc:"compression of appended records: none or lz4"`
	Timeout         time.Duration `mapstructure:"timeout" doc:"limit of one append; then the operation is spooled on this machine"`
	MaxFetch        int           `mapstructure:"max_fetch" doc:"bytes of one read of a partition"`
}

// Aggregate configures the aggregators, which apply the log to the databases.
type Aggregate struct {
	Life      time.Duration `mapstructure:"life" doc:"lease TTL: how long a dead aggregator's partitions wait for another one"`
	Lanes     int           `mapstructure:"lanes" doc:"most concurrent transactions per database and instance"`
	MaxEvents int           `mapstructure:"max_events" doc:"operations in one transaction"`
}

// RoleAggregator is the role that applies the log, from tier 3 on.
const RoleAggregator = "aggregator"

// Allowed values of Kafka settings. The first of each is the default.
var (
	mechanisms   = []string{"scram-sha-512", "scram-sha-256", "plain"}
	compressions = []string{"none", "lz4"}
)

func defaultKafka() Kafka {
	return Kafka{
		Addrs: []string{}, Topic: "like-events", DeadLetterTopic: "like-events-dead", Partitions: 64, Stripes: 16, Replication: 3, MinISR: 2,
		Retention: 7 * 24 * time.Hour, Mechanism: mechanisms[0], Compression: compressions[0], Timeout: 3 * time.Second, MaxFetch: 1 << 20,
	}
}

func defaultAggregate() Aggregate {
	return Aggregate{Life: 2 * time.Second, Lanes: 16, MaxEvents: 4096}
}

// ReplicaDSNs returns the connection string of each database's replica, or "" if it has none that the tier uses.
func (c Config) ReplicaDSNs() []Secret {
	p := c.Postgres
	all := make([]Secret, len(p.DSNs()))
	wanted := c.Tier > 1 || p.ReplicaReads
	if !wanted || p.DSN == "" {
		return all
	}
	for i, cluster := range p.Clusters {
		all[i] = cluster.ReplicaDSN
	}
	all[0] = cmp.Or(all[0], p.ReplicaDSN)
	return all
}

// DSNs returns the connection strings of all databases, in order.
func (p Postgres) DSNs() []Secret {
	if len(p.Clusters) == 0 {
		return []Secret{p.DSN}
	}
	all := make([]Secret, len(p.Clusters))
	for i, c := range p.Clusters {
		all[i] = c.DSN
	}
	return all
}

// Slots returns the initial assignment of slots to databases. If no entry of postgres.clusters has a slots setting,
// the slots are divided evenly. Otherwise each database gets exactly the slots that its entry names, which may be
// none.
func (p Postgres) Slots() (shard.Map, error) {
	if len(p.Clusters) == 0 {
		return shard.Even(1)
	}
	ranges, given := make([]string, len(p.Clusters)), 0
	for i, c := range p.Clusters {
		ranges[i] = c.Slots
		if c.Slots != "" {
			given++
		}
	}
	if given == 0 {
		return shard.Even(len(p.Clusters))
	}
	return shard.ParseMap(ranges)
}

// SlotsGiven reports whether slots are assigned explicitly.
func (p Postgres) SlotsGiven() bool {
	return slices.ContainsFunc(p.Clusters, func(c Database) bool { return c.Slots != "" })
}

const maxWindow = 100_000

func (c Config) checkTier3(report func(ok bool, key, want string)) {
	for i, a := range c.Kafka.Addrs {
		report(isAddress(a), "kafka.addrs", notAnAddress(i, a, "9092"))
	}
	checkPartitions := shard.CheckPartitions
	if c.Needs().Registers {
		checkPartitions = shard.CheckTopic
	}
	if err := checkPartitions(c.Kafka.Partitions); err != nil {
		report(false, "kafka.partitions", err.Error())
	}
	report(c.Kafka.TLS || c.Kafka.CAFile+c.Kafka.CertFile+c.Kafka.KeyFile == "", "kafka.tls", needsTLS)
	report(c.Kafka.MinISR <= c.Kafka.Replication, "kafka.min_isr", "want at most kafka.replication")
	report(slices.Contains(mechanisms, c.Kafka.Mechanism), "kafka.mechanism", "want "+strings.Join(mechanisms, ", "))
	report(slices.Contains(compressions, c.Kafka.Compression), "kafka.compression", "want "+strings.Join(compressions, ", "))
	report(c.Kafka.Mechanism != "plain" || c.Kafka.Username == "" || c.Kafka.TLS, "kafka.mechanism", "plain sends the password as it is: set kafka.tls, or use another one")
	report(c.Kafka.Topic != c.Kafka.DeadLetterTopic, "kafka.dead_letter_topic", "is kafka.topic, want another one")

	report(c.Aggregate.Life >= 100*time.Millisecond && c.Aggregate.Life <= time.Minute, "aggregate.life", "want 100ms to 1m")
	report(c.Aggregate.Lanes <= maxLanes, "aggregate.lanes", fmt.Sprintf("want at most %d", maxLanes))
	report(c.Aggregate.MaxEvents <= maxWindow, "aggregate.max_events", fmt.Sprintf("want at most %d", maxWindow))

	report(!c.Postgres.ReplicaReads || c.Tier > 1 || c.Postgres.ReplicaDSN != "", "postgres.replica_reads", "needs postgres.replica_dsn")
	if len(c.Postgres.Clusters) > 0 {
		c.checkClusters(report)
	}
}

// checkClusters checks postgres.clusters, which must not be empty.
func (c Config) checkClusters(report func(ok bool, key, want string)) {
	report(c.Needs().Log, "postgres.clusters", "are for tier 3 and above")
	report(c.Postgres.DSN == "" || c.Postgres.DSN == c.Postgres.Clusters[0].DSN, "postgres.clusters", "and postgres.dsn exclude each other: leave out one of them")

	seen := make(map[Secret]int)
	for i, cluster := range c.Postgres.Clusters {
		report(cluster.DSN != "", "postgres.clusters", fmt.Sprintf("[%d] has no dsn", i))
		other, twice := seen[cluster.DSN]
		report(!twice || cluster.DSN == "", "postgres.clusters", fmt.Sprintf("[%d] has the dsn of [%d]: what is in both would be counted twice", i, other))
		seen[cluster.DSN] = i
	}

	if _, err := c.Postgres.Slots(); err != nil {
		report(false, "postgres.clusters", err.Error())
	}
}
