package store

import (
	"context"
	"time"
)

// JobLocks elects one instance to run each round of a periodic job.
type JobLocks interface {
	// LockRound reports whether the caller should run the named job now. It returns
	// true to one caller per interval, by the store's clock. If that caller does
	// not run the job, the round is skipped.
	LockRound(ctx context.Context, name string, every time.Duration) (bool, error)
}

// Sampler picks counters at random.
type Sampler interface {
	// Sample returns up to n distinct set counters. The sample is only roughly
	// random: counters on the same storage page are picked together.
	Sample(ctx context.Context, n int) ([]Key, error)
}
