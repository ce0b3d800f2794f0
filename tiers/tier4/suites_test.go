package tier4_test

import (
	"testing"
	"time"

	"likectl/pkg/config"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// The suites, on a real Cassandra, Kafka, Redis Cluster and two Postgres databases.

func TestConformance(t *testing.T) {
	t.Parallel()
	tiertest.Run(t, harness(func(*config.Config) {}))
}

// restless promotes nearly every written item, and folds it a moment later.
func restless(cfg *config.Config) {
	cfg.Hot = config.Hot{Threshold: 4, Window: time.Second, FoldBelow: 3, FoldAfter: time.Millisecond}
}

func TestMetamorphic(t *testing.T) {
	t.Parallel()
	tiertest.Metamorphic(t, harness(restless))
}

func TestConcurrent(t *testing.T) {
	longtest.Only(t, "tiers")
	tiertest.Concurrent(t, harness(restless))
}
