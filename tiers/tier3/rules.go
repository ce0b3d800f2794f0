package tier3

import (
	"time"

	"likectl/tiers/internal/reactioncache"
)

// timing holds the protocol's intervals and timeouts. Only tests change them,
// to show that each is needed.
type timing struct {
	// watchEvery is the interval for polling heartbeats. blind is the age at which a heartbeat expires, and equals eight
	// heartbeat intervals. The sum of blind and localFresh is the maximum staleness that the tier's contract allows.
	watchEvery, blind time.Duration
	// localFresh is the TTL of the in-process cache. A read may also share the result of a running fetch, if that fetch
	// began at most this long ago.
	localFresh time.Duration
	// readTimeout limits the wait for a database. After it, the last known value
	// is returned.
	readTimeout time.Duration
	// learn is the timeout for the database read before an append, so that a hung database does not block appends. If
	// the read times out, the response has no count.
	learn time.Duration
	// skipAfter is the age of a running read from which new operations skip theirs, instead of queuing behind it. They do so
	// only while their database is less than maxSkipLag behind the log.
	skipAfter, maxSkipLag time.Duration
	// maxReadPause limits the time for which a lane rests after the slow read of a burst.
	maxReadPause time.Duration
	// fetchesInLag limits an instance's direct fetches for each database while the log has a backlog.
	fetchesInLag int
	// maxCommitWait limits how long a write waits for its timestamp to pass. The wait is twice the clock's error, and the
	// write is rejected if that exceeds the limit. The error grows so large only after more than an hour without the
	// reference clock.
	//
	// askEvery applies to a write whose timestamp is more than maxCommitWait in the future. The instance polls the
	// database at this interval until the write is applied.
	maxCommitWait, askEvery time.Duration
	// tries is the number of attempts to append to the log before an operation is spooled. It is low because spooling is
	// faster than waiting for a Kafka leader election, which takes a second or more. lastTries is the number of attempts
	// if there is no spool. The delay between attempts starts at retryFrom and doubles.
	tries, lastTries int
	retryFrom        time.Duration
	// spoolReserve is the part of a write's timeout that is reserved for
	// spooling: an fsync and the commit wait.
	spoolReserve time.Duration
	// recoverEvery is the interval between attempts to replay the spool.
	recoverEvery time.Duration
	// doubt is how long a cached operation is trusted although its database has not applied it. After that, a read checks
	// whether the user was erased or the log lost the record. The value must exceed the aggregators' normal lag. It must
	// be below the contract's EdgeStaleness minus localFresh, so that erasures become visible in time.
	doubt time.Duration
	// setItems is the minimum number of items for which a read of one counter uses the user's cached set.
	setItems int
}

func standard() timing {
	return timing{
		watchEvery: 250 * time.Millisecond, blind: 2 * time.Second, localFresh: time.Second,
		readTimeout: 2 * time.Second, learn: time.Second, maxCommitWait: 2 * time.Second, askEvery: 20 * time.Millisecond,
		skipAfter: 200 * time.Millisecond, maxSkipLag: 5 * time.Minute, maxReadPause: 5 * time.Second,
		fetchesInLag: maxFetchesInLag,
		tries:        2, lastTries: 6, retryFrom: 100 * time.Millisecond,
		spoolReserve: time.Second, recoverEvery: 200 * time.Millisecond, doubt: 1500 * time.Millisecond,
		setItems: reactioncache.MinItems,
	}
}

const (
	// recentLanes is the number of concurrent writes to recents. With two, one batch fills while the other is sent.
	recentLanes = 2
	// logged is the maximum time from assigning an operation's timestamp until the operation reaches the log.
	logged = 10 * time.Second
)
