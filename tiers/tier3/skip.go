package tier3

import (
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
)

// This file decides when a call skips the database read before its append, so that a burst fills the log instead of the
// instance. Its operations are then accepted without a count, as in an outage of the database.

var errReadSkipped = likes.Errorf(likes.ErrUnavailable, "the read before the append was skipped, because the database is busy")

// burstEdges is the number of edges from which a slow statement counts as a sign of a burst.
const burstEdges = 16

// readTimer tracks the statements of a read lane.
type readTimer struct {
	// began is the start of the running statement, and swamped the end of the last one that showed a burst. Both may be nil.
	began, swamped atomic.Pointer[time.Time]
}

func (t *readTimer) start() { t.began.Store(new(time.Now())) }

func (t *readTimer) stop(edges int, slow time.Duration) {
	if edges >= burstEdges && time.Since(*t.began.Load()) > slow {
		t.swamped.Store(new(time.Now()))
	}
	t.began.Store(nil)
}

// isBusy reports whether the running statement is slow, or a burst made one slow within the given time.
func (t *readTimer) isBusy(slow, within time.Duration) bool {
	if began := t.began.Load(); began != nil && time.Since(*began) > slow {
		return true
	}
	swamped := t.swamped.Load()
	return swamped != nil && time.Since(*swamped) < within
}

// skipsRead reports whether a call would wait for a busy lane, and may do without its read. The further a database lags, the
// longer its lanes rest after a slow read. That leaves their connections and the disk to the feeds and the aggregator.
func (s *Service) skipsRead(c *call) bool {
	isBusy := func(pause time.Duration) bool {
		return slices.ContainsFunc(c.lanes, func(lane int) bool { return s.snapshots[lane].timer.isBusy(s.timing.skipAfter, pause) })
	}
	if !isBusy(s.timing.maxReadPause) {
		return false
	}

	var lag time.Duration
	for i := range c.ops {
		o := &c.ops[i]
		if !o.issued { // an import must not put the rows of erased users into the log
			return false
		}
		lag = max(lag, s.edgeLag(s.databaseOf(o.Edge.Item), s.group(o.Edge.Item)))
	}

	// Do not skip if a database is far behind. Waiting for the reads slows the clients down before records expire from the log.
	return lag < s.timing.maxSkipLag && isBusy(min(lag, s.timing.maxReadPause))
}
