package tier2

import (
	"time"

	"likectl/tiers/internal/reactioncache"
)

// timing holds the protocol's intervals and timeouts. Only tests change them,
// to show that each is needed.
type timing struct {
	// drainEvery is the interval between scans of the dirty rows. drainAge is the minimum age of the rows that a scan
	// handles, which lets writers delete their own rows first. Both durations are short, because they add to staleness.
	drainEvery, drainAge time.Duration
	// blind is how long an instance trusts the cache, measured from the start of its last complete scan of the dirty
	// rows. It equals three times drainEvery, so a single failed scan does not disable the cache. A cached value is wrong
	// for at most blind + drainAge, plus any delay at a Redis node.
	blind time.Duration
	// cleanEvery is the interval between the cache updates of commits, which then delete their dirty rows. It must be below
	// drainAge, or every scan would process those rows again.
	cleanEvery time.Duration
	// recoverEvery is the interval between attempts to replay the spool.
	recoverEvery time.Duration
	// readTimeout limits the wait for the primary, or for a shared fetch. After
	// it, the last known value is returned.
	readTimeout time.Duration
	// spoolReserve is the part of a batch's timeout that is reserved for spooling in case the commit fails. It covers an
	// fsync and the wait for the timestamps to pass.
	spoolReserve time.Duration
	// localFresh is the TTL of the in-process cache. A read may also share the result of a running fetch, if that fetch
	// began at most this long ago (rule R7 in doc.go). Tests set the board field to override this second limit.
	localFresh, board time.Duration
	// clockError is the largest clock error with which an instance may write to the primary. The error depends on the
	// round-trip time to the primary, and it would take a round trip of 250 ms to exceed the limit.
	//
	// spoolMargin is added to the timestamp of a spooled write; see spooled.go. It is twice clockError, plus the largest
	// difference between the timestamps in one batch.
	clockError, spoolMargin time.Duration
	// spoolWait limits how long a write waits for its timestamp to pass. A write that would wait longer is rejected.
	// The wait grows with the clock's error, which gains 0.2 ms a second while the primary is down. The default of
	// 2 s allows over an hour of spooling.
	spoolWait time.Duration
	// closeBehind is the maximum replica lag for serving listings. It must be
	// below the contract's EdgeStaleness.
	closeBehind time.Duration
	// setItems is the minimum number of items for which a read of one counter uses the user's cached set.
	setItems int
	// bulk is the number of writes within cleanEvery from which on no cache entries are filled.
	bulk int
}

// SpoolMargin returns the time to add to the timestamp of a spooled write, so that it sorts after every acknowledged write.
func SpoolMargin() time.Duration { return standard().spoolMargin }

func standard() timing {
	const clockError, maxBatch = 100 * time.Millisecond, 10_000 // maxBatch is the upper limit of write.max_batch
	return timing{
		drainEvery: 500 * time.Millisecond, drainAge: 300 * time.Millisecond, blind: 1500 * time.Millisecond,
		cleanEvery: 100 * time.Millisecond, recoverEvery: 200 * time.Millisecond,
		readTimeout: 2 * time.Second, spoolReserve: time.Second,
		localFresh: time.Second, clockError: clockError, spoolMargin: 2*clockError + maxBatch*time.Microsecond, spoolWait: 2 * time.Second,
		closeBehind: 2 * time.Second, setItems: reactioncache.MinItems, bulk: 32,
	}
}

const (
	// drainRows is the number of dirty rows that a scan reads at a time. A row lists up to a thousand edges, so these
	// rows need up to 25 MB.
	//
	// stateKeys is the number of cache entries that a scan updates in one request. Such a request takes about 3 ms, which
	// is far below the cache's timeout.
	drainRows, stateKeys = 100, 256
	// fewEdges is the maximum number of edges for which a read tries Redis before the primary.
	fewEdges = 4
	// maxUncleaned limits the queued dirty rows and cache updates. Later passes handle any that do not fit.
	maxUncleaned = 10_000
)
