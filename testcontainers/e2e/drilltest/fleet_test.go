package drilltest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"likectl/pkg/access/auth"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
)

const fleetDatabases, fleetVisitors = 4, 300

// fleetPartitions is a quarter of the default. All nodes share the machine, so their idle work must leave room for a fault.
const fleetPartitions = 16

// fleet is a service with several nodes of each kind, and default timeouts. From tier 3 on it has four databases in one
// Postgres, and a separate aggregator.
type fleet struct {
	*service

	rate       int
	name       string // of the topic and the keyspace
	postgres   *containers.Postgres
	redis      *containers.RedisCluster
	brokers    []*containers.Kafka
	aggregator *tiertest.Server
}

// newFleet starts the backends other than Kafka. Change its configuration before [fleet.open].
func newFleet(t *testing.T, tier int, items int64, rate int, brokers ...*containers.Kafka) *fleet {
	t.Helper()
	f := &fleet{rate: rate, name: "likes_" + tiertest.NameOf(t), brokers: brokers}
	f.postgres = containers.StartHostPostgres(t, "shared_preload_libraries=pg_stat_statements", "pg_stat_statements.track_utility=off")
	f.administer(t, "create extension pg_stat_statements")
	f.redis = containers.StartRedisMasters(t)

	config := productConfiguration(tier, f.createDatabases(t, tier))
	config["redis"] = keys{"addrs": f.redis.Addrs()}
	if tier >= 3 {
		config["kafka"] = f.kafkaSection()
	}
	if tier >= 4 {
		config["cassandra"] = keys{"addrs": []string{containers.SharedCassandra(t).Addr()}, "keyspace": f.name, "replication": 1}
	}
	data := newDataset(items)
	data.users = items // so that most new visitors are in no cache
	f.service = serviceWith(t, tier, data, config)
	f.visitors = newCrowd(data, fleetVisitors)
	return f
}

func databaseName(n int) string { return fmt.Sprint("likes", n) }

func (f *fleet) administer(t *testing.T, statement string) {
	t.Helper()
	query(t, f.postgres.DSN("postgres"), statement)
}

// createDatabases returns the section `postgres`.
func (f *fleet) createDatabases(t *testing.T, tier int) keys {
	t.Helper()
	const share = shard.Slots / fleetDatabases
	clusters := make([]keys, fleetDatabases)
	for n := range clusters {
		f.administer(t, "create database "+databaseName(n))
		dsn := f.postgres.DSN(databaseName(n))
		if tier < 3 {
			return keys{"dsn": dsn}
		}
		clusters[n] = keys{"dsn": dsn, "slots": fmt.Sprintf("%d-%d", n*share, (n+1)*share-1)}
	}
	return keys{"clusters": clusters}
}

func (f *fleet) kafkaSection() keys {
	addrs := make([]string, len(f.brokers))
	for i, broker := range f.brokers {
		addrs[i] = broker.Addr()
	}
	replicas := max(len(addrs)-1, 1) // as in a large cluster, each broker lacks some partitions
	return keys{
		"addrs": addrs, "topic": f.name, "dead_letter_topic": f.name + "_dead",
		"partitions": fleetPartitions, "stripes": fleetPartitions / 4, "replication": replicas, "min_isr": 1,
	}
}

// open imports the data, and starts the aggregator and two instances.
func (f *fleet) open(t *testing.T) {
	t.Helper()
	f.run(t, "schema", "up")
	f.importCatalog(t)
	f.importRows(t, "likes", f.reactionRows())
	query(t, f.postgres.DSN(databaseName(0)), "vacuum analyze")
	if f.tier >= 3 {
		f.aggregator = f.serve(t, f.bin, "--roles", "aggregator")
	}
	f.addInstance(t, f.bin)
	f.addInstance(t, f.bin)
	if f.tier >= 4 {
		f.awaitFilters(t)
	}
}

func (f *fleet) addInstance(t *testing.T, bin string) {
	t.Helper()
	f.instances = append(f.instances, f.serve(t, bin, "--roles", "api"))
	f.awaitHealth(t)
}

// warmUp sends visits until a new Redis is trusted and Java has compiled its code. Its responses are checked too.
func (f *fleet) warmUp(t *testing.T, length time.Duration) {
	t.Helper()
	f.endure(t, f.rate, uneventful("warming up", length), rightAnswers)
}

// readAllItems fills each instance's memory.
func (s *service) readAllItems(t *testing.T) {
	t.Helper()
	all := make([]int64, s.items)
	for i := range all {
		all[i] = int64(i + 1)
	}
	for page := range slices.Chunk(all, 200) {
		for _, instance := range s.instances {
			readFeed(t.Context(), instance.URL, s.token(1, auth.Service), page)
		}
	}
}

// plainMaster returns a master that has none of the keys on which all instances depend.
func (f *fleet) plainMaster(t *testing.T) string {
	t.Helper()
	masters := f.redis.Addrs()
	for _, key := range []string{"beats", "beats:1", "beats:2", "beats:3", "changed"} {
		holder := f.redis.MasterOf(t, key)
		masters = slices.DeleteFunc(masters, func(addr string) bool { return addr == holder })
	}
	return masters[len(masters)-1]
}
