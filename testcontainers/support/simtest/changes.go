package simtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/store"
)

// ChangeLog is a simulated log of changed counts.
type ChangeLog struct {
	id            int
	announcements [][]store.Key
}

// Watched is [SharedCache] with a log of changed counts. The log is so short that readers often miss a part.
type Watched struct {
	SharedCache
	// NoConfirm reports a failed announcement as done. NoGaps hides gaps. NoWait trusts the log right after a failover.
	NoConfirm, NoGaps, NoWait bool
	// NoFallback lets a full log drop the changes that have values.
	NoFallback bool
}

// withoutValues removes the values from a part of the log, and optionally the keys that have one.
func withoutValues(all []store.Key, andTheirKeys bool) (keys []store.Key) {
	for i, k := range all {
		if k.Counter != 0 && (!andTheirKeys || i+1 == len(all) || all[i+1].Counter != 0) {
			keys = append(keys, k)
		}
	}
	return keys
}

const unsettled = young + short + time.Second

// Announce implements localcache.ChangeLog.
func (c Watched) Announce(_ context.Context, keys []store.Key) error {
	keys = slices.Clone(keys) // it may be performed later
	if c.world.On("full") && c.Chance("announce", .3) {
		keys = withoutValues(keys, c.NoFallback)
	}
	err := c.Ask("announce", func(q *Master) {
		if q.Log != nil {
			q.Log.announcements = append(q.Log.announcements, keys)
		}
	})
	if c.NoConfirm {
		return nil
	}
	return err
}

// Changes implements localcache.ChangeLog.
func (c Watched) Changes(_ context.Context, cursor string) (keys []store.Key, next string, complete bool, err error) {
	var log ChangeLog
	var promoted time.Time
	if err := c.Ask("changes", func(q *Master) {
		if q.Log == nil {
			c.world.logs++
			q.Log = &ChangeLog{id: c.world.logs}
		}
		log, promoted = *q.Log, q.promoted
	}); err != nil {
		return nil, "", false, err
	}
	if time.Since(promoted) < unsettled && !c.NoWait {
		return nil, "", c.NoGaps, nil
	}
	var id, seen int
	_, _ = fmt.Sscan(cursor, &id, &seen) // an empty cursor matches no log
	next = fmt.Sprint(log.id, len(log.announcements))
	if id != log.id || len(log.announcements)-seen > c.world.LogLength {
		return nil, next, c.NoGaps, nil
	}
	return slices.Concat(log.announcements[seen:]...), next, true, nil
}
