// Package substitute runs an in-process Kafka substitute for embedded mode. It is a single broker without replicas. Tier
// tests use a real Kafka.
package substitute

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"likectl/pkg/base/clock"
)

// Broker is an in-process substitute for Kafka. It listens on a local port.
type Broker struct {
	kafka  *kfake.Cluster
	dir    string
	steady clock.Steady
	stop   context.CancelFunc
	swept  sync.WaitGroup
}

const (
	// keepBytes is the retention limit of each partition, enough for about 100,000 operations. Older records are
	// deleted even if they are unread. When full, 64 partitions take 2 GiB of disk and 0.7 GiB of memory.
	keepBytes = 32 << 20
	// segmentBytes is the unit in which disk space is freed.
	segmentBytes = 4 << 20
	// sweepEvery is the interval between retention checks.
	sweepEvery = 10 * time.Second
)

// Start starts a broker that runs until Close, even if ctx ends. The broker stores records in dir, or in memory if dir
// is empty. On disk, acknowledged records survive a process crash, but a power failure can lose the last few seconds.
func Start(ctx context.Context, dir string) (*Broker, error) {
	options := []kfake.Opt{kfake.NumBrokers(1), kfake.BrokerConfigs(map[string]string{
		"log.retention.bytes": strconv.Itoa(keepBytes), "log.segment.bytes": strconv.Itoa(segmentBytes),
		"log.cleaner.backoff.ms": "1000000000000", // only sweep deletes
	})}
	if dir != "" {
		if err := prepare(dir); err != nil {
			return nil, err
		}
		options = append(options, kfake.DataDir(dir))
	}
	cluster, err := kfake.NewCluster(options...)
	if err != nil {
		return nil, fmt.Errorf("start the stand-in for kafka: %w", err)
	}

	b := &Broker{kafka: cluster, dir: dir}
	if dir != "" {
		_ = b.doubtsClock(ctx) // even a short run leaves a reading for the next
	}
	ctx, b.stop = context.WithCancel(context.WithoutCancel(ctx))
	b.swept.Go(func() { b.sweepPeriodically(ctx) })
	return b, nil
}

// sweepPeriodically deletes expired records until ctx ends.
func (b *Broker) sweepPeriodically(ctx context.Context) {
	ticker := time.NewTicker(sweepEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			b.sweep(ctx)
		}
	}
}

func prepare(dir string) error {
	if err := Check(dir); err != nil {
		return err
	}
	for _, p := range partitionsIn(dir) {
		if err := p.keepOffset(); err != nil {
			return err
		}
	}
	return nil
}

// Addr returns the address on which the broker listens.
func (b *Broker) Addr() string { return b.kafka.ListenAddrs()[0] }

// Close flushes acknowledged records to disk and stops the broker.
func (b *Broker) Close() {
	b.stop()
	b.swept.Wait()
	b.kafka.Close()
}
