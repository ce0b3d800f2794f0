package mirror

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
)

// ProbePartitions is the number of partitions in the probe topic. A probe writes a record to each partition, and
// MirrorMaker assigns the partitions to its tasks round-robin. A probe therefore tests every task, unless there are
// more tasks than partitions.
const ProbePartitions = 8

// Probes derives the configuration of the probe topic from that of the likes topic. The probe topic also carries
// the heartbeats.
func Probes(c kafka.Config) kafka.Config {
	c.Topic += "-probes" // not "-heartbeats", because MirrorMaker treats topics with that suffix specially
	c.Partitions, c.Retention = ProbePartitions, time.Hour
	return c
}

// Heartbeat appends a heartbeat to a region's probe topic.
func Heartbeat(ctx context.Context, region string, log store.Log) error {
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

// Monitor tracks the heartbeats that arrive from other regions.
type Monitor struct {
	log store.Log

	mu     sync.Mutex
	newest map[string][]time.Time // time of the latest heartbeat, by sending region and partition
}

// NewMonitor returns a monitor that watches a probe topic for heartbeats from the given regions.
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

// Lag returns the age of the newest heartbeat from a region, in the partition that is furthest behind. Until a
// heartbeat arrives, it returns the time since the monitor was created. The result includes any clock skew between
// the machines.
func (m *Monitor) Lag(origin string) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(0, time.Since(slices.MinFunc(m.newest[origin], time.Time.Compare)))
}

// lateAfter is the lag at which a region's heartbeats count as overdue. It equals ten heartbeat intervals.
const lateAfter = 5 * time.Second

// Late returns the regions whose heartbeats are overdue, sorted by name.
func (m *Monitor) Late() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.newest)), func(origin string) bool { return m.Lag(origin) < lateAfter })
}

// Following returns a new monitor that starts with the heartbeat times that m has recorded. The old monitor must
// have stopped, or be nil.
func (m *Monitor) Following(log store.Log, origins []string) *Monitor {
	next := NewMonitor(log, origins)
	for i := 0; m != nil && i < len(origins); i++ {
		copy(next.newest[origins[i]], m.newest[origins[i]])
	}
	return next
}
