package mirror

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
)

// ProbePartitions is the probe topic's partition count. MirrorMaker assigns partitions round-robin, so probes cover up
// to this many tasks.
const ProbePartitions = 8

// Probes returns the topic of heartbeats and probes that goes with a topic of likes.
func Probes(c kafka.Config) kafka.Config {
	c.Topic += "-probes" // a name that ends in "heartbeats" would be special to MirrorMaker
	c.Partitions, c.Retention = ProbePartitions, time.Hour
	return c
}

// Beat appends a region's heartbeat to its topic of probes.
func Beat(ctx context.Context, region string, log store.Log) error {
	return send(ctx, region, log, "heartbeat")
}

// send appends a record to every partition.
func send(ctx context.Context, region string, log store.Log, value string) error {
	parts := make([]store.Part, log.Partitions())
	for p := range parts {
		parts[p] = store.Part{Partition: p, Records: []store.Record{{Time: time.Now(), Key: []byte(region), Value: []byte(value)}}}
	}
	log.Append(ctx, parts)
	for _, p := range parts {
		if p.Err != nil {
			return p.Err
		}
	}
	return nil
}

// Monitor follows the heartbeats that arrive in a region.
type Monitor struct {
	log store.Log

	mu     sync.Mutex
	newest map[string][]time.Time // by origin and partition
}

// NewMonitor returns a monitor of these origins in a topic of probes.
func NewMonitor(log store.Log, origins []string) *Monitor {
	m := &Monitor{log: log, newest: map[string][]time.Time{}}
	for _, o := range origins {
		m.newest[o] = slices.Repeat([]time.Time{time.Now()}, log.Partitions())
	}
	return m
}

// Run reads heartbeats until the context ends.
func (m *Monitor) Run(ctx context.Context) {
	from, err := ends(ctx, m.log)
	for ; err != nil; from, err = ends(ctx, m.log) {
		if retry.Sleep(ctx, time.Second) != nil {
			return
		}
	}
	tail(ctx, m.log, from, func(partition int, rs []store.Record) {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, r := range rs {
			if at := m.newest[string(r.Key)]; at != nil && r.Time.After(at[partition]) {
				at[partition] = r.Time
			}
		}
	})
}

// Lag returns the age of an origin's newest heartbeat, in the slowest partition. It is at most the monitor's own age,
// and includes the difference between the machines' clocks.
func (m *Monitor) Lag(origin string) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(0, time.Since(slices.MinFunc(m.newest[origin], time.Time.Compare)))
}

// lateAfter is ten missed heartbeats.
const lateAfter = 5 * time.Second

// Late returns the sorted origins whose heartbeats are overdue.
func (m *Monitor) Late() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.newest)), func(origin string) bool { return m.Lag(origin) < lateAfter })
}

// Following returns a new monitor that continues from the heartbeats of m, which has stopped or is nil.
func (m *Monitor) Following(log store.Log, origins []string) *Monitor {
	next := NewMonitor(log, origins)
	for i := 0; m != nil && i < len(origins); i++ {
		copy(next.newest[origins[i]], m.newest[origins[i]])
	}
	return next
}
