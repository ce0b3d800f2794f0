package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/benchmarks/runner"
)

// javaWarmup is roughly how long Java's optimising compiler keeps a core busy.
const javaWarmup = time.Minute

// warmJava puts a tier's Kafka and Cassandra under load before their first measurement. It uses a
// system of its own, so that the measured ones keep their stated sizes.
func (l *lab) warmJava(ctx context.Context, tier int) error {
	if tier = min(tier, 4); tier < 3 || tier <= l.warmTier {
		return nil
	}
	l.warmTier = tier
	s := l.system(fmt.Sprint("warm", tier), tier, nil)
	err := s.Enter(ctx)
	for began := time.Now(); err == nil && time.Since(began).Seconds() < javaWarmup.Seconds()*min(l.scale, 1); {
		load, _ := s.writes(runner.Spread, 2*time.Second)
		load.Connections = 16 // small batches, since Java compiles a method only after enough calls
		_, err = s.write(ctx, load)
	}
	s.unchecked = false
	return errors.Join(err, s.end(ctx))
}
