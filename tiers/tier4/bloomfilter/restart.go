package bloomfilter

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// A restart or failover raises a database's epoch, but edges still arrive only through the log. So a filter can go on in the
// new epoch. The database may have lost commits, however, which calls for two rules:
//
//   - A filter that is ahead of the restarted database is rebuilt. The log may have been restored too, and reuse offsets.
//   - The edge store may have edges from beyond the database's offsets. So a filter gets the new epoch only once it has all
//     records that the log held at the restart. Until then its header has the negated epoch, which no reader accepts.

// Restarts has the epochs from which only restarts and failovers have led to a later one. For each, it has the applied
// offsets that the restarted database began with, by partition.
type Restarts = map[likes.Epoch]map[int]int64

// lineage describes how a database got to an epoch.
type lineage struct {
	epoch    likes.Epoch
	restarts Restarts
	logEnds  []store.LogBounds // read during the epoch, once a filter needs them
}

// position returns a database's lineage and its applied offsets. The epoch is 0 while filters cannot be used.
func (b *Builder) position(ctx context.Context, database int) (*lineage, []int64, error) {
	db := b.Databases[database]
	epoch, next, err := db.Position(ctx, false)
	if err != nil || epoch == 0 {
		return new(lineage), nil, err
	}
	if b.lineages == nil {
		b.lineages = make([]lineage, len(b.Databases))
	}
	known := &b.lineages[database]
	if known.epoch != epoch {
		restarts, err := db.Restarts(ctx, epoch)
		if err != nil {
			return new(lineage), nil, err
		}
		*known = lineage{epoch: epoch, restarts: restarts}
	}
	return known, next, nil
}

// continues reports whether the log can bring a filter with the given epoch and offset up to date.
func (l *lineage) continues(partition int, epoch likes.Epoch, offset int64) bool {
	epoch = max(epoch, -epoch)
	if epoch == l.epoch {
		return epoch != 0
	}
	applied, restarted := l.restarts[epoch][partition]
	return restarted && offset <= applied
}

// logEnd returns an offset below which lie all of a partition's records from before the epoch.
func (l *lineage) logEnd(ctx context.Context, log store.Log, partition int) (int64, error) {
	if l.logEnds == nil {
		bounds, err := log.Bounds(ctx)
		if err != nil {
			return 0, err
		}
		l.logEnds = bounds
	}
	return l.logEnds[partition].End, nil
}
