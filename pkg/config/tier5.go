package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/kafka/mirror"
)

// Region holds one region's backend addresses. All regions share the other settings.
type Region struct {
	Name       string   `mapstructure:"name" doc:"up to 30 of a-z, 0-9 and -; it never changes"`
	Postgres   []Secret `mapstructure:"postgres" doc:"connection strings of its databases; other regions connect to them too"`
	Redis      []string `mapstructure:"redis" doc:"its redis.addrs"`
	Kafka      []string `mapstructure:"kafka" doc:"its kafka.addrs"`
	Cassandra  []string `mapstructure:"cassandra" doc:"its cassandra.addrs"`
	Keyspace   string   `mapstructure:"keyspace" doc:"its cassandra.keyspace, which no other region has"`
	Datacenter string   `mapstructure:"datacenter" doc:"its cassandra.datacenter; empty: that key's value"`

	PostgresReplicas []Secret `mapstructure:"postgres_replicas" doc:"connection strings of the standbys of its databases, in the same order; an empty one: none"`
	FilterRedis      []string `mapstructure:"filter_redis" doc:"its redis.filter_addrs"`
}

// Global configures the optional store that collects the counts of all regions.
type Global struct {
	DSN            Secret        `mapstructure:"dsn" doc:"connection string of a database that speaks the Postgres protocol; or else keyspace"`
	Keyspace       string        `mapstructure:"keyspace" doc:"Cassandra keyspace with replicas in every region's data centre; both empty: no global store"`
	Writer         string        `mapstructure:"writer" doc:"what writes the counts: aggregators, or flink for the job in configs/flink"`
	Audit          bool          `mapstructure:"audit" doc:"also keep the versions of each count, for likectl audit"`
	AuditRetention time.Duration `mapstructure:"audit_retention" doc:"how long versions are kept"`
}

// The allowed values of global.writer.
const (
	WriterAggregators = "aggregators"
	WriterFlink       = "flink"
)

func (c Config) checkGlobal(report func(ok bool, key, want string)) {
	g := c.Global
	used := g.DSN != "" || g.Keyspace != ""
	report(!used || (c.Needs().Regions && !c.Embedded), "global", "is for tier 5 on real backends")
	report(g.DSN == "" || g.Keyspace == "", "global.dsn", "and global.keyspace exclude each other: leave out one of them")
	report(g.Writer == WriterAggregators || g.Writer == WriterFlink, "global.writer", "want aggregators or flink")
	report(g.Writer != WriterFlink || g.DSN != "", "global.writer", "flink needs global.dsn")
	report(used || !g.Audit, "global.audit", "needs global.dsn or global.keyspace")
	report(g.AuditRetention >= time.Minute && g.AuditRetention <= 10*365*24*time.Hour, "global.audit_retention", "want 1m to 3650d")
	if g.Keyspace != "" {
		report(cassandra.CheckNames(g.Keyspace, "any") == nil, "global.keyspace", "want up to 48 of a-z, 0-9 and _, beginning with a letter")
		report(!slices.ContainsFunc(c.Regions, func(r Region) bool { return r.Keyspace == g.Keyspace }), "global.keyspace", "is a region's keyspace, want another one")
	}
}

// MaxRegions is the maximum number of regions. A write's timestamp has three bits for the region number.
const MaxRegions = 8

var regionName = regexp.MustCompile(`^[a-z]([a-z0-9-]{0,28}[a-z0-9])?$`)

// RegionNumber returns the index of this process's region, or 0 below tier 5. The process encodes this index in the
// timestamps that it issues.
func (c Config) RegionNumber() int {
	return max(0, slices.IndexFunc(c.Regions, func(r Region) bool { return r.Name == c.Region }))
}

// Home returns the name of the first region. That is the home region until another region is promoted.
func (c Config) Home() string {
	if len(c.Regions) == 0 {
		return ""
	}
	return c.Regions[0].Name
}

// In returns the configuration for a process in region r. In embedded mode, the first region uses the configured data
// folder, and each other region uses the subfolder regions/NAME.
func (c Config) In(r Region) Config {
	if c.Embedded {
		if c.Region != "" && c.Region != c.Home() {
			c.Data = filepath.Dir(filepath.Dir(c.Data))
		}
		if r.Name != c.Home() {
			c.Data = filepath.Join(c.Data, "regions", r.Name)
		}
	}
	c.Region, c.Postgres.DSN, c.Postgres.Clusters = r.Name, "", []Database{}
	replicas := make([]Secret, len(r.Postgres))
	copy(replicas, r.PostgresReplicas)
	if len(r.Postgres) > 0 {
		c.Postgres.DSN = r.Postgres[0]
		c.Postgres.ReplicaDSN = replicas[0]
	}
	if len(r.Postgres) > 1 {
		for i, dsn := range r.Postgres {
			c.Postgres.Clusters = append(c.Postgres.Clusters, Database{DSN: dsn, ReplicaDSN: replicas[i]})
		}
	}
	c.Postgres.applySchema()
	c.Redis.Addrs, c.Kafka.Addrs, c.Cassandra.Addrs = r.Redis, r.Kafka, r.Cassandra
	c.Redis.FilterAddrs = r.FilterRedis
	c.Cassandra.Keyspace = cmp.Or(r.Keyspace, c.Cassandra.Keyspace)
	c.Cassandra.Datacenter = cmp.Or(r.Datacenter, c.Cassandra.Datacenter)
	return c
}

// Mesh returns the configuration for mirroring the logs between all regions.
func (c Config) Mesh() mirror.Mesh {
	m := mirror.Mesh{Kafka: c.Kafka.Store(), Tasks: 1}
	for _, r := range c.Regions {
		m.Clusters = append(m.Clusters, mirror.Cluster{Region: r.Name, Addrs: r.Kafka})
	}
	return m
}

// EmbeddedRegions returns the default region names for embedded mode.
func EmbeddedRegions() []string { return []string{"us-west", "eu-west", "ap-south"} }

// enterRegion copies the backend addresses of this process's region to the top-level settings.
func (c *Config) enterRegion() (bad []Problem) {
	if !c.Needs().Regions {
		return nil
	}
	if c.Embedded && len(c.Regions) == 0 {
		for _, name := range EmbeddedRegions() {
			c.Regions = append(c.Regions, Region{Name: name})
		}
	}

	for _, key := range []struct {
		name  string
		given bool
	}{
		{"postgres.dsn", c.Postgres.DSN != ""},
		{"redis.addrs", len(c.Redis.Addrs) > 0},
		{"redis.filter_addrs", len(c.Redis.FilterAddrs) > 0},
		{"kafka.addrs", len(c.Kafka.Addrs) > 0},
		{"cassandra.addrs", len(c.Cassandra.Addrs) > 0},
	} {
		if key.given {
			bad = append(bad, Problem{key.name, "at tier 5 each entry of regions names its own; configs/tier5.yaml shows how"})
		}
	}

	for i := range c.Regions {
		c.Regions[i].Datacenter = cmp.Or(c.Regions[i].Datacenter, c.Cassandra.Datacenter)
	}

	name := c.Region
	if name == "" && (c.Embedded || len(c.Regions) == 1) {
		name = c.Home()
	}
	if i := slices.IndexFunc(c.Regions, func(r Region) bool { return r.Name == name }); i >= 0 {
		c.Region = ""
		*c = c.In(c.Regions[i])
	}
	return bad
}

// RegionNames returns the names of all regions, the home region first.
func (c Config) RegionNames() []string {
	names := make([]string, len(c.Regions))
	for i, r := range c.Regions {
		names[i] = r.Name
	}
	return names
}

func (c Config) checkTier5(report func(ok bool, key, want string)) {
	c.checkGlobal(report)
	if !c.Needs().Regions {
		report(len(c.Regions) == 0, "regions", "are for tier 5")
		report(c.Region == "", "region", "is for tier 5")
		return
	}
	report(len(c.Regions) <= MaxRegions, "regions", fmt.Sprintf("want at most %d", MaxRegions))
	report(c.Region == "" || len(c.Regions) == 0 || slices.Contains(c.RegionNames(), c.Region), "region", fmt.Sprintf("%q is not one of %v", c.Region, c.RegionNames()))

	owners := map[[2]string]int{}
	for i := range c.Regions {
		c.checkRegion(i, owners, report)
	}
}

// checkRegion checks regions[i]. No two regions may have the same name or backend, so it adds this region's to owners,
// which maps a kind and a value to the index of a region.
func (c Config) checkRegion(i int, owners map[[2]string]int, report func(ok bool, key, want string)) {
	r := c.Regions[i]
	key := func(name string) string { return fmt.Sprintf("regions[%d].%s", i, name) }
	ownAs := func(name, kind, value string) {
		if other, taken := owners[[2]string{kind, value}]; taken {
			report(false, key(name), fmt.Sprintf("is also in regions[%d]; each region needs its own", other))
		}
		owners[[2]string{kind, value}] = i
	}
	own := func(name, value string) { ownAs(name, name, value) }

	report(regionName.MatchString(r.Name), key("name"), "want up to 30 of a-z, 0-9 and -, such as us-west")
	own("name", r.Name)
	if c.Embedded {
		report(len(r.Postgres)+len(r.Redis)+len(r.Kafka)+len(r.Cassandra) == 0, "embedded", "and the backends of "+key("name")+" exclude each other")
		return
	}

	report(len(r.Postgres) > 0 && !slices.Contains(r.Postgres, ""), key("postgres"), "want a list of connection strings")
	report(len(r.PostgresReplicas) <= len(r.Postgres), key("postgres_replicas"), "want at most one for each entry of postgres")
	for _, dsn := range r.Postgres {
		own("postgres", dsn.Reveal())
	}

	for _, list := range []struct {
		name, port string
		addrs      []string
	}{{"redis", "6379", r.Redis}, {"kafka", "9092", r.Kafka}, {"cassandra", "9042", r.Cassandra}} {
		report(len(list.addrs) > 0, key(list.name), "want a list of HOST:PORT")
		for n, a := range list.addrs {
			report(isAddress(a), key(list.name), notAnAddress(n, a, list.port))
			if list.name != "cassandra" { // regions may share Cassandra, with separate keyspaces
				own(list.name, a)
			}
		}
	}
	for n, a := range r.FilterRedis { // regions share an identity and a topic's name, so they would share filters
		report(isAddress(a), key("filter_redis"), notAnAddress(n, a, "6379"))
		ownAs("filter_redis", "redis", a)
	}

	if err := cassandra.CheckNames(r.Keyspace, cmp.Or(r.Datacenter, c.Cassandra.Datacenter)); err != nil {
		report(false, key("keyspace"), err.Error())
	}
	own("keyspace", r.Keyspace)
}
