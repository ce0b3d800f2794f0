package config

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/likes"
)

// Target is a configuration that [ForTier] has derived from another.
type Target struct {
	YAML []byte
	// Examples lists the keys whose values are examples, which the user has to replace.
	Examples    []string
	HasPassword bool
}

// ForTier returns a file's settings as the target of a migration to a tier. Each element of set, KEY=VALUE, changes a key.
// Without a file, it starts from the defaults. Errors are likes.ErrInvalid if the file or the result is invalid.
func ForTier(file string, tier int, set []string) (Target, error) {
	source, keys, err := readSource(file)
	if err != nil {
		return Target{}, err
	}
	d := derivation{keys: keys, source: source, given: written{}, comments: map[string]string{}, tier: tier}
	if source.Needs().Regions && !NeedsOf(tier).Regions {
		d.leaveRegions()
	}
	d.dropUnused()
	if err := d.apply(set); err != nil {
		return Target{}, err
	}
	if err := d.complete(); err != nil {
		return Target{}, err
	}
	text, err := d.keys.encode(d.comments)
	if err != nil {
		return Target{}, err
	}
	return Target{YAML: text, Examples: d.examples, HasPassword: hasPassword(map[string]any(d.keys))}, nil
}

// hasPassword reports whether a value holds a password, as a key or in a connection string.
func hasPassword(value any) bool {
	switch value := value.(type) {
	case string:
		return usageerr.Redact(value) != value
	case []any:
		return slices.ContainsFunc(value, hasPassword)
	case map[string]any:
		for key, below := range value {
			if strings.HasSuffix(key, ".password") || hasPassword(below) {
				return true
			}
		}
	}
	return false
}

// readSource returns the configuration that a server would have with a file, and the settings in the file itself.
func readSource(file string) (Config, written, error) {
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return Config{}, nil, likes.Errorf(likes.ErrInvalid, "--from %q is not a regular file", file)
	}
	source, err := loadAnywhere(file, nil)
	if err != nil {
		return Config{}, nil, err
	}
	if file == "" {
		keys := written{}
		if source.Postgres.DSN == "" && !source.PlatformEnv {
			keys["embedded"] = true
		}
		return source, keys, nil
	}
	keys, err := readWritten(file)
	if err == nil && len(keys) == 0 {
		err = likes.Errorf(likes.ErrInvalid, "%s has no settings; do not redirect the output to the file that --from names", file)
	}
	return source, keys, err
}

// loadAnywhere is [Load] on a machine that may lack the servers' environment variables.
func loadAnywhere(file string, overrides map[string]any) (Config, error) {
	e, err := Explain(file, overrides)
	if err != nil {
		return Config{}, err
	}
	e.Problems = slices.DeleteFunc(e.Problems, func(p Problem) bool { return p.Key == platformVariables["postgres.dsn"] })
	return e.Config, e.Err()
}

// derivation changes the settings of a file into those for another tier.
type derivation struct {
	keys     written
	given    written // the keys that the user has set
	comments map[string]string
	examples []string
	source   Config
	tier     int
}

// keysFromTier lists the keys and sections that lower tiers ignore.
var keysFromTier = map[int][]string{
	2: {"redis", "spool", "near.entries", "near.max_bytes", "near.fresh", "limits.shared"},
	3: {"kafka", "aggregate", "redis.applied_ttl", "postgres.clusters"},
	4: {"cassandra", "filter", "kafka.stripes", "hot.window", "hot.predict", "hot.fold_below", "hot.fold_after"},
	5: {"region", "regions", "global"},
}

// dropUnused removes the keys that have no effect at the new tier.
func (d *derivation) dropUnused() {
	if clusters, _ := d.keys["postgres.clusters"].([]any); len(clusters) > 0 && !NeedsOf(d.tier).Log {
		first, _ := clusters[0].(map[string]any)
		d.put("postgres.dsn", first["dsn"])
		d.put("postgres.replica_dsn", first["replica_dsn"])
	}
	for tier, keys := range keysFromTier {
		if tier > d.tier {
			d.keys.drop(keys...)
		}
	}
	if d.tier > 1 {
		d.keys.drop("postgres.replica_reads")
	}
}

// put sets a key, unless the value is empty.
func (d *derivation) put(key string, value any) {
	if value != nil && value != "" {
		d.keys[key] = value
	}
}

// apply makes the user's changes.
func (d *derivation) apply(set []string) error {
	for _, assignment := range set {
		if err := cmp.Or(d.keys.set(assignment), d.given.set(assignment)); err != nil {
			return err
		}
	}
	if d.given["tier"] != nil {
		return likes.Errorf(likes.ErrInvalid, "--set tier: give the tier with --tier")
	}
	d.keys["tier"] = d.tier
	if d.given["postgres.dsn"] != nil {
		d.keys.drop("embedded")
	}
	if d.isEmbedded() && d.given["embedded"] != nil {
		d.keys.drop("postgres", "redis", "kafka", "cassandra")
	}
	return nil
}

func (d *derivation) isEmbedded() bool {
	return strings.EqualFold(fmt.Sprint(d.keys["embedded"]), "true")
}

// complete adds what the new tier needs, and checks the result.
func (d *derivation) complete() error {
	needs := NeedsOf(d.tier)
	gainsLog := needs.Log && !d.source.Needs().Log
	keepsRoles := d.keys["roles"] != nil && d.given["roles"] == nil
	if gainsLog && keepsRoles && !d.source.Has(RoleAggregator) {
		d.keys["roles"] = append(slices.Clone(d.source.Roles), RoleAggregator)
		d.comments["roles"] = "From tier 3 on, at least one instance must be an aggregator."
	}
	if !d.isEmbedded() && d.keys["regions"] == nil {
		d.addBackends()
		if needs.Regions {
			d.enterRegions()
		}
	}
	if needs.Log && !d.isEmbedded() {
		d.nameTopics()
	}
	if _, err := loadAnywhere("", maps.Clone(d.keys)); err != nil {
		return fmt.Errorf("the result would be invalid; correct it with --set KEY=VALUE: %w", err)
	}
	return nil
}

// addBackends gives an example address to each backend that neither the settings nor the environment name.
func (d *derivation) addBackends() {
	needs := NeedsOf(d.tier)
	hasRedis := d.keys["redis.url"] != nil || hasVariable("redis.url") || d.source.PlatformEnv
	if needs.Cache && !hasRedis {
		d.example("redis.addrs", "127.0.0.1:6379", "A Redis, or some nodes of a Redis Cluster.")
	}
	if needs.Log {
		d.example("kafka.addrs", "127.0.0.1:9092", "Some brokers. With only one, add replication: 1 and min_isr: 1.")
	}
	if needs.Registers {
		d.example("cassandra.addrs", "127.0.0.1:9042", "Some nodes. With only one, add replication: 1.")
	}
}

func (d *derivation) example(key, address, comment string) {
	if list, isList := d.keys[key].([]any); isList && len(list) == 0 {
		delete(d.keys, key)
	}
	if d.keys[key] == nil && !hasVariable(key) {
		d.keys[key], d.comments[key] = []string{address}, comment
		d.examples = append(d.examples, key)
	}
}

// topicSuffix matches what nameTopics has appended before.
var topicSuffix = regexp.MustCompile(`(-[34])?(-p\d+)?$`)

// nameTopics chooses new topics where a migration needs them: between tiers 3 and 4, and for other partitions.
func (d *derivation) nameTopics() {
	from := d.source.Needs()
	partitions := d.given["kafka.partitions"]
	keepsPartitions := partitions == nil || fmt.Sprint(partitions) == fmt.Sprint(d.source.Kafka.Partitions)
	topic := topicSuffix.ReplaceAllString(d.source.Kafka.Topic, "") + fmt.Sprint("-", min(d.tier, 4))
	switch {
	case d.given["kafka.topic"] != nil:
		topic = fmt.Sprint(d.given["kafka.topic"])
	case from.Registers != NeedsOf(d.tier).Registers:
		d.comments["kafka.topic"] = "Tiers 3 and 4 never share a topic."
	case from.Log && !keepsPartitions:
		topic += fmt.Sprint("-p", partitions)
		d.comments["kafka.topic"] = "A topic keeps its partitions, so this is a new one."
	default:
		return
	}
	d.keys["kafka.topic"] = topic
	if d.given["kafka.dead_letter_topic"] == nil && topic != d.source.Kafka.Topic {
		d.keys["kafka.dead_letter_topic"] = topic + "-dead"
	}
}

// regionKeys maps the members of an entry in regions to the keys that they replace.
var regionKeys = map[string]string{
	"redis": "redis.addrs", "kafka": "kafka.addrs", "cassandra": "cassandra.addrs",
	"keyspace": "cassandra.keyspace", "datacenter": "cassandra.datacenter",
}

// enterRegions moves the backends into the first entry of regions.
func (d *derivation) enterRegions() {
	home := map[string]any{"name": cmp.Or[any](d.keys["region"], "home"), "keyspace": d.source.Cassandra.Keyspace}
	for member, key := range regionKeys {
		if value := d.keys[key]; value != nil {
			home[member] = value
		}
		d.keys.drop(key)
	}
	clusters, _ := d.keys["postgres.clusters"].([]any)
	if len(clusters) == 0 {
		clusters = []any{map[string]any{"dsn": d.keys["postgres.dsn"]}}
	}
	databases := make([]any, len(clusters))
	replicas := make([]any, len(clusters))
	for i, entry := range clusters {
		cluster, _ := entry.(map[string]any)
		databases[i] = cmp.Or[any](cluster["dsn"], "")
		replicas[i] = cmp.Or[any](cluster["replica_dsn"], "")
	}
	if replicas[0] == "" {
		replicas[0] = cmp.Or[any](d.keys["postgres.replica_dsn"], "")
	}
	home["postgres"] = databases
	if slices.ContainsFunc(replicas, func(dsn any) bool { return dsn != "" }) {
		home["postgres_replicas"] = replicas
	}
	d.keys.drop("postgres.dsn", "postgres.replica_dsn", "postgres.clusters", "region")
	d.keys["regions"] = []any{home}
	d.comments["regions"] = "The first region is home, and its name never changes. Append the others, with backends of their own."
}

// leaveRegions makes the backends of the source's region, or else of the first, the only ones.
func (d *derivation) leaveRegions() {
	regions, _ := d.keys["regions"].([]any)
	if len(regions) <= d.source.RegionNumber() { // embedded, or from the environment
		return
	}
	entry, _ := regions[d.source.RegionNumber()].(map[string]any)
	for member, key := range regionKeys {
		d.put(key, entry[member])
	}
	region := d.source.Regions[d.source.RegionNumber()]
	replicas := make([]Secret, len(region.Postgres))
	copy(replicas, region.PostgresReplicas)
	if len(region.Postgres) == 1 {
		d.put("postgres.dsn", region.Postgres[0].Reveal())
		d.put("postgres.replica_dsn", replicas[0].Reveal())
		return
	}
	var clusters []any
	for i, dsn := range region.Postgres {
		cluster := map[string]any{"dsn": dsn.Reveal()}
		if replicas[i] != "" {
			cluster["replica_dsn"] = replicas[i].Reveal()
		}
		clusters = append(clusters, cluster)
	}
	if len(clusters) > 0 {
		d.keys["postgres.clusters"] = clusters
	}
}
