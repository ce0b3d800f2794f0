// Package longtest separates the quick, repeatable tests of `make test-all` from the long and
// random runs of `make nightly`, which sets LIKECTL_TEST_LONG and a fresh LIKECTL_SEED.
package longtest

import (
	"os"
	"strconv"
	"testing"
)

func enabled() bool { return os.Getenv("LIKECTL_TEST_LONG") != "" }

// Only skips the test unless this is a nightly run. shard is the one that runs it, see
// testcontainers/scripts/nightly.sh.
func Only(tb testing.TB, shard string) {
	tb.Helper()
	if !enabled() {
		tb.Skip("nightly only: make nightly SHARD=" + shard)
	}
}

// Pick returns long in a nightly run, and short otherwise.
func Pick[T any](short, long T) T {
	if enabled() {
		return long
	}
	return short
}

// Seed returns the seed of a randomised test: LIKECTL_SEED, or 1.
func Seed() uint64 {
	if s, err := strconv.ParseUint(os.Getenv("LIKECTL_SEED"), 10, 64); err == nil {
		return s
	}
	return 1
}
