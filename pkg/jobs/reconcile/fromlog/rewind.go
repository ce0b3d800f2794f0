package fromlog

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Rewound describes how far one database is moved back in one log partition, so
// that the records are applied again.
type Rewound struct {
	Database, Partition int
	// From is the applied offset before the rewind, and To the offset after it.
	From, To int64
}

const (
	// defaultAwaitTimeout is how long Await waits for an aggregator to lease a rewound
	// partition. It is longer than any lease, which lasts at most a minute.
	defaultAwaitTimeout = 90 * time.Second
)

// Rewinding plans a rewind to the start of the selected range, for use with [Walk.Rewind]. It changes nothing.
//
// The databases detect duplicate events by their ids, which expire after Config.Remembered. Applying an older event
// again would count it twice. A rewind therefore goes back by at most 90% of that period, which leaves time to apply
// the records. If Config.Since is zero, the rewind stops at that limit. If Config.Since selects older records,
// Rewinding returns ErrInvalid.
func (w *Walk) Rewinding(ctx context.Context) ([]Rewound, error) {
	oldest := w.now().Add(-w.config.Remembered / 10 * 9)
	least, err := w.Log.Since(ctx, oldest)
	if err != nil {
		return nil, err
	}
	var all []Rewound
	for _, s := range w.spans {
		to := s.from
		if to < least[s.partition] && to < s.to {
			if !w.config.Since.IsZero() {
				return nil, likes.Errorf(likes.ErrInvalid, "partition %d would be applied again from before %s, but the event ids of views and shares from then have expired or soon "+
					"will, so they would count twice; nothing was changed: start later, or compare without --rewind, which skips them",
					s.partition, oldest.Format(time.RFC3339))
			}
			to = least[s.partition]
		}
		for c, next := range s.next {
			if to < next {
				all = append(all, Rewound{Database: c, Partition: s.partition, From: next, To: to})
			}
		}
	}
	return all, nil
}

// Rewind moves the databases' applied offsets back, and invokes the callback after every partition.
// It is idempotent, and safe while aggregators run. The offset and the partition's lease change in
// one transaction, so the database rejects any batch that an aggregator began before the rewind.
func (w *Walk) Rewind(ctx context.Context, all []Rewound, each func(Rewound) error) error {
	for _, r := range all {
		err := retry.Do(ctx, func() error { return w.Databases[r.Database].Rewind(ctx, w.Topic, r.Partition, r.To) })
		if err == nil {
			err = each(r)
		}
		if err != nil {
			return fmt.Errorf("rewind partition %d of database %d to offset %d: %w", r.Partition, r.Database, r.To, err)
		}
	}
	return nil
}

// Await waits until the rewound records have been applied again. Meanwhile it stores
// the number of applied records in *done. It returns ErrUnavailable if no aggregator
// is running. In that case, the next aggregator to start will apply the records.
func (w *Walk) Await(ctx context.Context, all []Rewound, done *atomic.Int64) error {
	idle := time.Now()
	return store.AwaitBacklog(ctx, store.Forever, func() (int64, error) {
		sum, left, held, err := w.applied(ctx, all)
		if err != nil || left == 0 {
			done.Store(sum)
			return 0, err
		}
		if held || sum != done.Load() {
			idle = time.Now()
		}
		done.Store(sum)
		if time.Since(idle) > w.awaitTimeout {
			return 0, likes.Errorf(likes.ErrUnavailable, "%d partitions are rewound and nobody applies them: no aggregator has held one since %v; start one (`likectl serve --roles "+
				"aggregator`), and it applies them without this command", left, defaultAwaitTimeout)
		}
		return int64(left), nil
	})
}

// applied returns the number of records that have been applied again, and the number of unfinished
// partitions. It also reports whether an aggregator holds the lease of any unfinished partition.
func (w *Walk) applied(ctx context.Context, all []Rewound) (sum int64, left int, held bool, err error) {
	for c, db := range w.Databases {
		var rows []store.Progress
		err := retry.Do(ctx, func() (err error) { rows, err = db.Progress(ctx, w.Topic); return err })
		if err != nil {
			return 0, 0, false, fmt.Errorf("database %d: %w", c, err)
		}
		at := make(map[int]store.Progress, len(rows))
		for _, row := range rows {
			at[row.Partition] = row
		}
		for _, r := range all {
			row := at[r.Partition]
			if r.Database != c {
				continue
			}
			sum += min(max(row.Next, r.To), r.From) - r.To
			if row.Next < r.From {
				left++
				held = held || row.Member != "" && row.Until.After(w.now())
			}
		}
	}
	return sum, left, held, nil
}

// Records returns the total number of records that the given rewinds cause to be applied again.
func Records(all []Rewound) (n int64) {
	for _, r := range all {
		n += r.From - r.To
	}
	return n
}
