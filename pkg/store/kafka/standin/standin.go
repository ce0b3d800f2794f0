// Package standin runs an in-process Kafka substitute for embedded mode. It is a single broker without replicas. Tier
// tests use a real Kafka.
package standin

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
)

// Broker is the substitute. It listens on a local port.
type Broker struct {
	kafka *kfake.Cluster
	stop  context.CancelFunc
	swept sync.WaitGroup
}

const (
	// keepBytes is the retention per partition; older records are deleted even if unread. It holds about 100,000
	// operations. 64 full partitions take 2 GiB of disk and 0.7 GiB of memory.
	keepBytes = 32 << 20
	// segmentBytes is the unit in which disk space is freed.
	segmentBytes = 4 << 20
	// sweepEvery is the interval between retention checks.
	sweepEvery = 10 * time.Second
)

// Start runs a broker until Close, regardless of the context. It stores records in the folder, or in memory if that is
// "". Acknowledged records survive a process crash, but a power failure can lose the last few seconds.
func Start(ctx context.Context, dir string) (*Broker, error) {
	options := []kfake.Opt{kfake.NumBrokers(1), kfake.BrokerConfigs(map[string]string{
		"log.retention.bytes": strconv.Itoa(keepBytes), "log.segment.bytes": strconv.Itoa(segmentBytes),
	})}
	if dir != "" {
		options = append(options, kfake.DataDir(dir))
	}
	cluster, err := kfake.NewCluster(options...)
	if err != nil {
		return nil, fmt.Errorf("start the stand-in for kafka: %w", err)
	}
	b := &Broker{kafka: cluster}
	ctx, b.stop = context.WithCancel(context.WithoutCancel(ctx))
	b.swept.Go(func() {
		ticker := time.NewTicker(sweepEvery)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				b.kafka.ApplyRetention()
			}
		}
	})
	return b, nil
}

// Addr returns its address.
func (b *Broker) Addr() string { return b.kafka.ListenAddrs()[0] }

// Close flushes acknowledged records to disk and stops the broker.
func (b *Broker) Close() {
	b.stop()
	b.swept.Wait()
	b.kafka.Close()
}
