package substitute

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"likectl/pkg/base/clock"
)

// maxDoubt is how far the clock may be ahead of the steady time during a sweep. kfake goes by the clock, and the steady time
// of a service that is stopped every night never catches up.
const maxDoubt = 2 * clock.Probation

// sweep deletes expired records, even unread ones. After a jump of the clock, it does so only if a partition is full.
func (b *Broker) sweep(ctx context.Context) {
	if b.dir == "" {
		b.kafka.ApplyRetention()
		return
	}
	partitions := partitionsIn(b.dir)
	full := func(p partition) bool { return b.info(p).NumBytes > keepBytes }
	if b.doubtsClock(ctx) && !slices.ContainsFunc(partitions, full) {
		return
	}
	b.kafka.ApplyRetention()
	for _, p := range partitions {
		info := b.info(p)
		if info.LogStartOffset == info.HighWatermark && info.LogStartOffset != p.expiredAt() {
			_ = writeJSON(p.file(expiredName), info.LogStartOffset) // the next sweep tries again
		}
	}
}

func (b *Broker) info(p partition) kfake.PartitionInfo {
	if info := b.kafka.PartitionInfo(p.name()); info != nil {
		return *info
	}
	return kfake.PartitionInfo{}
}

// doubtsClock reports whether the clock may have jumped ahead. It also saves a reading of the clock for the next run.
func (b *Broker) doubtsClock(ctx context.Context) bool {
	now := time.Now()
	steady, err := b.steady.At(ctx, noteFile(filepath.Join(b.dir, "clock")), "the log", now)
	return err != nil || now.Sub(steady) > maxDoubt
}

// noteFile is the path of a file that stores a single note, whatever its name.
type noteFile string

func (f noteFile) Note(context.Context, string) (string, error) {
	text, _ := os.ReadFile(string(f)) // a new log has none
	return string(text), nil
}

func (f noteFile) SetNote(_ context.Context, _, text string) error {
	return os.WriteFile(string(f), []byte(text), 0o600)
}
