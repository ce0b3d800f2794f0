package drilltest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

const fleetItems = 30_000

func TestNodesAtTier2(t *testing.T) {
	longtest.Only(t, "nodes")
	f := newFleet(t, 2, fleetItems, 300)
	f.open(t)
	f.warmUp(t, 5*time.Second)
	t.Run("a master hangs", func(t *testing.T) { f.counted(t, f.masterHangs(f.plainMaster(t)), undisturbed, "") })
	f.confinedRedisFaults(t, "changed")
	f.recount(t)
}

func TestNodesAtTier3(t *testing.T) {
	longtest.Only(t, "nodes")
	f := newFleet(t, 3, fleetItems, 150, containers.SharedKafka(t))
	f.open(t)
	f.warmUp(t, 10*time.Second)
	f.logTierFaults(t)
	f.recount(t)
}

// Three brokers take half a core, which the other faults need.
func TestNodesWithADeadBroker(t *testing.T) {
	longtest.Only(t, "nodes")
	f := newFleet(t, 3, guardItems, 150, containers.StartKafkaCluster(t, 3)...)
	f.open(t)
	f.warmUp(t, 10*time.Second)
	broker := f.brokers[2]
	f.spools = true
	killed := fault{begin: broker.Kill, end: nothing, length: faultLength}
	f.endure(t, f.rate, killed, f.spoolsOnly(t, broker.Holds(t, f.name)))
	require.Contains(t, f.run(t, "doctor"), "broker-3")
	f.recount(t)
}

func TestNodesAtTier4(t *testing.T) {
	longtest.Only(t, "nodes")
	f := newFleet(t, 4, fleetItems, 80, containers.SharedKafka(t))
	f.open(t)
	f.warmUp(t, time.Minute) // Cassandra's compiler takes most of a core during its first two minutes of reads
	f.logTierFaults(t)
	t.Run("confined, Postgres stalls", func(t *testing.T) { f.confinedFor(t, 3*time.Second, hangs(f.postgres), rightAnswers) })
	t.Run("confined, Cassandra hangs", func(t *testing.T) { f.confined(t, hangs(containers.SharedCassandra(t))) })
	f.recount(t)
}

func (f *fleet) logTierFaults(t *testing.T) {
	t.Helper()
	t.Run("a master hangs", func(t *testing.T) {
		require.LessOrEqual(t, f.counted(t, f.masterHangs(f.plainMaster(t)), undisturbed, ""), 2.0)
	})
	t.Run("a database is down", func(t *testing.T) {
		require.LessOrEqual(t, f.counted(t, f.databaseDown(t), rightAnswers, lastDatabase), 1.5)
	})
	t.Run("an aggregator joins", func(t *testing.T) {
		require.LessOrEqual(t, f.counted(t, f.aggregatorJoins(t), nothingFails, ""), 1.3)
	})
	t.Run("the aggregator restarts", func(t *testing.T) {
		require.LessOrEqual(t, f.counted(t, f.aggregatorRestarts(), nothingFails, ""), 1.3)
	})
	f.confinedRedisFaults(t, "beats")
	t.Run("confined, the aggregator hangs", func(t *testing.T) { f.confined(t, f.aggregatorHangs()) })
}

// confinedRedisFaults takes a key on which all instances depend.
func (f *fleet) confinedRedisFaults(t *testing.T, key string) {
	t.Helper()
	t.Run("confined, a master hangs", func(t *testing.T) { f.confined(t, f.masterHangs(f.plainMaster(t))) })
	t.Run("confined, the master of "+key+" hangs", func(t *testing.T) { f.confined(t, f.masterHangs(f.redis.MasterOf(t, key))) })
	t.Run("confined, all of Redis hangs", func(t *testing.T) { f.confined(t, hangs(f.redis)) })
}

// The last release takes the set of a long history for a miss, and replaces it by a whole one. Neither release may be wrong for that.
func TestNodesBesideTheLastRelease(t *testing.T) {
	longtest.Only(t, "nodes")
	old := tiertest.LastRelease(t)
	f := newFleet(t, 3, guardItems, guardRate, containers.SharedKafka(t))
	f.open(t)
	f.addInstance(t, old)
	f.serve(t, old, "--roles", "aggregator")
	f.warmUp(t, 3*time.Second)
	for name, event := range map[string]fault{
		"a master hangs":            f.masterHangs(f.plainMaster(t)),
		"the master of beats hangs": f.masterHangs(f.redis.MasterOf(t, "beats")),
		"a database is down":        f.databaseDown(t),
		"an aggregator hangs":       f.aggregatorHangs(),
		"an aggregator restarts":    f.aggregatorRestarts(),
	} {
		event.name = name
		event.length = 6 * time.Second
		f.endure(t, f.rate, event, rightAnswers)
	}
	f.recount(t)
}

// This is the drill in small. The statements are counted in virtual time, in package tier3.
func TestAHungMasterIsNamedAndFailsNoRequest(t *testing.T) {
	f := newFleet(t, 3, guardItems, guardRate, containers.SharedKafka(t))
	f.config["redis"] = keys{"addrs": f.redis.Addrs(), "timeout": "250ms"} // a busy machine must not make others look down
	kafka := f.kafkaSection()
	kafka["partitions"] = 8
	f.config["kafka"] = kafka
	f.open(t)
	hung := f.namedIn(f.masterHangs(f.plainMaster(t)), "redis-slot-")
	hung.length = 4 * time.Second
	f.endure(t, f.rate, hung, nothingFails)
	f.recount(t)
}
