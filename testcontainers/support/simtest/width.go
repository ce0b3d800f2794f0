package simtest

import (
	"math/rand/v2"
	"time"

	"likectl/pkg/base/batch"
)

// Width returns a width that jumps between 1 and the limit at random, often in the middle of a transaction.
func (k *Node) Width(limit int) batch.Width {
	return randomWidth{seed: k.world.Seed<<8 | uint64(k.N), limit: limit} //nolint:gosec // N is below 256
}

type randomWidth struct {
	seed  uint64
	limit int
}

// Lanes depends only on the seed and the time, so that the order of its callers does not matter.
func (w randomWidth) Lanes() int {
	const changesEvery = 20 * time.Millisecond
	period := time.Now().UnixNano() / int64(changesEvery)
	return 1 + rand.New(rand.NewPCG(w.seed, uint64(period))).IntN(w.limit) //nolint:gosec // for chance
}

func (randomWidth) Observe(time.Duration) {}
