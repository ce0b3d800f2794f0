package fromlog

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store"
)

// Rewound is a partition that a database applies again.
type Rewound struct {
	Database, Partition int
	// From is the applied offset before the rewind, and To the offset after it.
	From, To int64
}

const (
	// pollEvery is the interval for polling the databases' offsets.
	pollEvery = 500 * time.Millisecond
	// abandoned is how long to wait for an aggregator to take the rewound
	// partitions. Leases last at most a minute.
	abandoned = 90 * time.Second
)

// Rewinding returns the partitions that a rewind would move back to the start
// of the scan.
//
// An event whose id has expired would count twice, so a rewind covers at most
// nine tenths of the retention, leaving time to apply it. The default start is
// clamped to that. An earlier explicit start is ErrInvalid.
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

// Rewind moves the offsets back, and calls each after every partition. It is
// idempotent, and safe while aggregators run: offset and lease change in one
// transaction, which fences windows in progress.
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

// Await waits until the rewound records are applied again, and stores the
// progress in done. It returns ErrUnavailable if no aggregator is running; the
// next one to start will apply them.
func (w *Walk) Await(ctx context.Context, all []Rewound, done *atomic.Int64) error {
	idle := time.Now()
	for {
		sum, left, held, err := w.applied(ctx, all)
		if err != nil || left == 0 {
			done.Store(sum)
			return err
		}
		if held || sum != done.Load() {
			idle = time.Now()
		}
		done.Store(sum)
		if time.Since(idle) > w.patience {
			return likes.Errorf(likes.ErrUnavailable, "%d partitions are rewound and nobody applies them: no aggregator has held one since %v; start one (`likectl serve --roles "+
				"aggregator`), and it applies them without this command", left, abandoned)
		}
		if err := retry.Sleep(ctx, pollEvery); err != nil {
			return err
		}
	}
}

// applied returns the number of reapplied records, the number of unfinished
// partitions, and whether any of those is leased.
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

// Records is how many records are applied again.
func Records(all []Rewound) (n int64) {
	for _, r := range all {
		n += r.From - r.To
	}
	return n
}
