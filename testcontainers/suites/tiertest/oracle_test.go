package tiertest_test

import (
	"testing"

	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/memory"
)

// The oracle passes every suite that tiers pass.

// oracle simulates several instances with one shared service.
func oracle() tiertest.Harness {
	return tiertest.Harness{Open: func(_ testing.TB, instances int) *tiertest.Cluster {
		s := memory.New()
		c := &tiertest.Cluster{}
		for range instances {
			c.Services = append(c.Services, s)
		}
		return c
	}}
}

func TestOracleConformance(t *testing.T) { tiertest.Run(t, oracle()) }

func TestOracleMetamorphic(t *testing.T) { tiertest.Metamorphic(t, oracle()) }

func TestOracleConcurrent(t *testing.T) { tiertest.Concurrent(t, oracle()) }

func TestOracleFirstLikes(t *testing.T) {
	s := memory.New()
	tiertest.FirstLikes(t, s, s, 500, nil)
}
