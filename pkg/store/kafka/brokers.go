package kafka

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	driver "github.com/segmentio/kafka-go"

	"likectl/pkg/base/breaker"
	"likectl/pkg/store"
)

// stragglerWait is how much longer than the first leader the others may take to answer.
const stragglerWait = 300 * time.Millisecond

// followerWait is Kafka's default replica.lag.time.max.ms. A follower that stays in sync for longer is out of reach only from here.
const followerWait = 30 * time.Second

var (
	_ store.Brokers = (*Log)(nil)
	_ store.Brokers = (*Late)(nil)
)

func brokerName(id int) string {
	if id < 0 {
		return "no-leader"
	}
	return "broker-" + strconv.Itoa(id)
}

// ProbeNodes implements [store.Nodes].
func (l *Log) ProbeNodes(ctx context.Context) error {
	l.tryRefresh(ctx) // a refused append never finds out that its leader was replaced
	failed, err := l.askLeaders(ctx, func(ctx context.Context, _ string, partitions []int) error {
		_, err := l.offsetsOf(ctx, partitions, driver.LastOffset)
		return err
	})
	if err != nil {
		l.health.Forget()
		return err
	}
	l.health.Record(ctx, l.cfg.Logger, failed)
	return nil
}

// NodesDown implements [store.Nodes].
func (l *Log) NodesDown() map[string]time.Time { return maps.Clone(l.health.Down()) }

// isBlocked reports whether an append to a partition would wait for a broker that is down. A leader waits for a dead
// follower until Kafka drops it, and that would hold up the other partitions of the same request.
func (l *Log) isBlocked(partition, leader int) bool {
	down := l.health.Down()
	if len(down) == 0 {
		return false
	}
	for _, replica := range (*l.inSync.Load())[partition] {
		since, isDown := down[brokerName(replica.ID)]
		if isDown && time.Since(since) < followerWait {
			return true
		}
	}
	_, isDown := down[brokerName(leader)]
	return isDown
}

// ReachableBounds implements [store.Brokers].
func (l *Log) ReachableBounds(ctx context.Context) ([]store.LogBounds, error) {
	all := slices.Repeat([]store.LogBounds{{End: store.UnknownEnd}}, l.cfg.Partitions)
	_, err := l.askLeaders(ctx, func(ctx context.Context, broker string, partitions []int) error {
		if l.health.IsDown(broker) {
			return l.readErr("ask for offsets", breaker.ErrNodeDown)
		}
		bounds, err := l.boundsOf(ctx, partitions)
		for i, b := range bounds {
			all[partitions[i]] = b
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// askLeaders calls ask for each leader concurrently. It returns those that fail, or an error if all do.
func (l *Log) askLeaders(ctx context.Context, ask func(ctx context.Context, broker string, partitions []int) error) (map[string]error, error) {
	led := map[int][]int{}
	for partition, leader := range *l.leaders.Load() {
		led[leader] = append(led[leader], partition)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		broker string
		err    error
	}
	answers := make(chan answer)
	for leader, partitions := range led {
		broker := brokerName(leader)
		go func() { answers <- answer{broker, ask(ctx, broker, partitions)} }()
	}

	// After the first success, the other brokers have stragglerWait to respond.
	failed := map[string]error{}
	var lastErr error
	var cutoff *time.Timer
	for range len(led) {
		a := <-answers
		if a.err != nil {
			failed[a.broker] = a.err
			lastErr = a.err
		} else if cutoff == nil {
			cutoff = time.AfterFunc(stragglerWait, cancel)
		}
	}
	if cutoff == nil {
		return nil, lastErr
	}
	cutoff.Stop()
	return failed, nil
}

func (l *Log) hasSeveralLeaders() bool {
	leaders := *l.leaders.Load()
	return slices.Min(leaders) != slices.Max(leaders)
}

// ProbeNodes implements [store.Nodes].
func (l *Late) ProbeNodes(ctx context.Context) error {
	log, err := l.get(ctx)
	if err != nil {
		return err
	}
	return log.ProbeNodes(ctx)
}

// NodesDown implements [store.Nodes].
func (l *Late) NodesDown() map[string]time.Time {
	if log := l.found.Load(); log != nil {
		return log.NodesDown()
	}
	return nil
}

// ReachableBounds implements [store.Brokers].
func (l *Late) ReachableBounds(ctx context.Context) ([]store.LogBounds, error) {
	log, err := l.get(ctx)
	if err != nil {
		return nil, err
	}
	return log.ReachableBounds(ctx)
}
