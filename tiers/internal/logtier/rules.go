package logtier

import (
	"time"

	"likectl/pkg/near"
	"likectl/tiers/internal/usersets"
)

// timing holds the protocol's intervals and timeouts. Only tests change them,
// to show that each is needed.
type timing struct {
	// watchEvery is the interval for polling heartbeats. blind is the age at
	// which a heartbeat expires: eight heartbeat intervals. blind plus nearFresh
	// is the contract's staleness.
	watchEvery, blind time.Duration
	// nearFresh is the TTL of the in-process cache, and the maximum age of a
	// fetch that a read may join.
	nearFresh time.Duration
	// readTimeout limits the wait for a database. After it, the last known value
	// is returned.
	readTimeout time.Duration
	// learn is the timeout for the database read before an append, so that a hung database does not block appends. If
	// the read times out, the response has no count.
	learn time.Duration
	// maxCommitWait is the longest commit wait. An instance with a larger clock error rejects writes, but the error grows
	// that large only after more than an hour without the reference clock. askEvery is the interval for polling the
	// database about an operation whose clock is more than maxCommitWait in the future.
	maxCommitWait, askEvery time.Duration
	// tries is the number of append attempts with a spool, and lastTries without
	// one. The delay starts at retryFrom and doubles. A leader election takes a
	// second or more, so spooling is better than waiting.
	tries, lastTries int
	retryFrom        time.Duration
	// spoolReserve is the part of a write's timeout that is reserved for
	// spooling: an fsync and the commit wait.
	spoolReserve time.Duration
	// recoverEvery is the interval between attempts to replay the spool.
	recoverEvery time.Duration
	// doubt is how long an operation may be in recents but not in its database before it is rechecked. The value is
	// above the normal lag. It is below the contract's EdgeStaleness minus nearFresh, so that erasures become visible
	// in time.
	doubt time.Duration
	// minRenewal is the minimum batch size for refreshing counts in the in-process cache in the background.
	minRenewal int
	// minCached is the minimum batch size for reading counts from the cache before an append. Below it, the round trip
	// costs more than it saves.
	minCached int
	// setItems is the minimum number of items for which a read of one counter uses the user's cached set.
	setItems int
}

func standard() timing {
	return timing{
		watchEvery: 250 * time.Millisecond, blind: 2 * time.Second, nearFresh: time.Second,
		readTimeout: 2 * time.Second, learn: time.Second, maxCommitWait: 2 * time.Second, askEvery: 20 * time.Millisecond,
		tries: 2, lastTries: 6, retryFrom: 100 * time.Millisecond,
		spoolReserve: time.Second, recoverEvery: 200 * time.Millisecond, doubt: 1500 * time.Millisecond,
		minRenewal: near.MinRenewal, minCached: 16, setItems: usersets.MinItems,
	}
}

const (
	// noteLanes is the number of concurrent writes to recents. With two, one batch fills while the other is sent.
	noteLanes = 2
	// logged is the maximum delay between an operation's clock and its arrival in
	// the log.
	logged = 10 * time.Second
	// maxDirty limits the dirty rows that Lag counts.
	maxDirty = 1000
)
