package main

import (
	"encoding/json"
	"flag"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/capacity"
	"likectl/testcontainers/suites/tiertest"
)

var updateCosts = flag.Bool("update", false, "write the results of BenchmarkCosts to benchmarks/capacity/costs.json")

// The sizes of the stores. A like in Cassandra costs ten times as much to write.
const postgresEdges, cassandraEdges = 200_000, 40_000

// BenchmarkCosts measures CPU times for benchmarks/capacity, with the real commands on real servers.
//
//	go test ./benchmarks/features -run '^$' -bench Costs -benchtime 1x -v -update
//	go test ./benchmarks/capacity -update
func BenchmarkCosts(b *testing.B) {
	*binary = tiertest.Build(b)
	b.Run("views", views)
	b.Run("filters", filters)
	b.Run("postgres", jobsOnPostgres)
	b.Run("cassandra", jobsOnCassandra)
}

func jobsOnPostgres(b *testing.B) {
	s := newService(b, 1)
	s.importLikes(postgresEdges)
	backUpAndRestore(s, 1, postgresEdges)

	// These two moves only read the likes. At this size, their fixed costs would be much of the result.
	tiny := newService(b, 1)
	tiny.importLikes(edgesPerItem)
	tiny.serve("api,aggregator")
	fixed := map[int]map[string]float64{}
	for from := 1; from <= 2; from++ {
		fixed[from] = tiny.migrate(from, postgresEdges)
	}
	tiny.stop()
	s.serve("api,aggregator")
	for from := 1; from <= 2; from++ {
		keep(b, capacity.Migration, from, onPostgres(s.migrate(from, postgresEdges), fixed[from]))
	}

	s.stop()
	s.addDatabase()
	s.serve("api,aggregator")
	move := s.measure(postgresEdges, func() { s.run("slots", "move", "--slots", "128-255", "--to", "1") })
	keep(b, capacity.SlotMove, 3, onPostgres(move, nil))
}

// onPostgres returns the cost of a job whose rows reach neither Redis nor Kafka, less its fixed cost.
func onPostgres(cpu, fixed map[string]float64) map[string]float64 {
	rest := map[string]float64{}
	for _, part := range []string{"likectl", "postgres"} {
		rest[part] = max(0, cpu[part]-fixed[part])
	}
	return rest
}

func jobsOnCassandra(b *testing.B) {
	s := newService(b, 3)
	s.serve("api,aggregator")
	s.importLikes(cassandraEdges)
	keep(b, capacity.Migration, 3, s.migrate(3, cassandraEdges))

	// The migration has put every like into the new log.
	keep(b, capacity.Recount, 4, s.measure(cassandraEdges, func() {
		s.run("reconcile", "--since", "1h", "--max-rate", "10000000")
	}))
	backUpAndRestore(s, 4, cassandraEdges)
}

// backUpAndRestore stops the service, and restores its backup into a new one.
func backUpAndRestore(s *service, tier int, edges int64) {
	file := filepath.Join(s.dir, "likes.backup")
	keep(s.b, capacity.Backup, tier, s.measure(edges, func() { s.run("backup", file) }))
	s.stop()
	empty := newService(s.b, tier)
	keep(s.b, capacity.Restore, tier, empty.measure(edges, func() { empty.run("restore", file) }))
}

// migrate measures the move to the next tier.
func (s *service) migrate(from int, edges int64) map[string]float64 {
	target := s.configure(from + 1)
	cpu := s.measure(edges, func() { s.run("migrate", "run", "--target", target, "--execute", "--max-rate", "10000000") })
	s.config = target
	return cpu
}

// keep prints a cost. With -update, it also replaces that cost in the capacity model.
func keep(b *testing.B, kind string, tier int, cpu map[string]float64) {
	for part, micros := range cpu {
		cpu[part] = math.Round(100*micros) / 100
	}
	b.Logf("%s at tier %d, in µs: %v", kind, tier, cpu)
	if !*updateCosts {
		return
	}
	const path = "../capacity/costs.json"
	text, err := os.ReadFile(path)
	require.NoError(b, err)
	var costs capacity.Table
	require.NoError(b, json.Unmarshal(text, &costs))
	if costs[kind] == nil {
		costs[kind] = map[int]map[string]float64{}
	}
	costs[kind][tier] = cpu
	text, err = json.MarshalIndent(costs, "", "  ")
	require.NoError(b, err)
	require.NoError(b, os.WriteFile(path, append(text, '\n'), 0o600))
}
