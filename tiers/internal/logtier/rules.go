package logtier

import (
	"time"

	"likectl/pkg/near"
	"likectl/tiers/internal/usersets"
)

// timing is when the protocol does what. Tests change it to see that each number is
// needed; everybody else has the standard.
type timing struct {
	// watchEvery is the time between two looks at the signs of life, blind the age from
	// which they are believed no longer: eight times what aggregators leave between two.
	// With nearFresh it is the staleness that the contract names.
	watchEvery, blind time.Duration
	// nearFresh is how long a value in this process is an answer, and a fetch under way may
	// be waited for by those who come later: what it brings was read when it had just begun.
	nearFresh time.Duration
	// readTimeout ends what a read waits for a database; then the last known value is the
	// answer.
	readTimeout time.Duration
	// learn ends what an operation waits for its snapshot. A database that hangs must not
	// hold up what the log would take: the answer is then without a count.
	learn time.Duration
	// waitMost is the longest wait for a clock. An instance whose clock is less sure takes
	// no operations; pkg/clock's error grows by 0.2 ms a second without its reference, so
	// that is after more than an hour. askEvery is the time between two looks whether a
	// database has an operation whose clock is further ahead than that.
	waitMost, askEvery time.Duration
	// tries is how often an operation is appended that the log does not take, if there is
	// a spool, lastTries if not; the first pause is retryFrom, and each one after it twice
	// as long. A partition's new leader takes a second or more: with a spool an answer
	// without a count is better than that wait.
	tries, lastTries int
	retryFrom        time.Duration
	// spoolReserve is the part of an operation's time that is left for the spool when the
	// log does not answer: an fsync, and the wait for the clock.
	spoolReserve time.Duration
	// recoverEvery is the time between two looks at a spool that is not empty.
	recoverEvery time.Duration
	// doubt is for how long an operation may be recent, and not in its database, without a
	// question why: longer than the log is behind without a fault, shorter than the
	// staleness of an edge less nearFresh, so that an erasure is seen in time.
	doubt time.Duration
	// minRenewal is the fewest counts that are renewed together.
	minRenewal int
	// minCached is the fewest operations whose snapshot takes counts from the cache. For fewer, the
	// round trip costs more than it saves.
	minCached int
	// setItems is the number of items from which a read of one counter uses the user's set.
	setItems int
}

func standard() timing {
	return timing{
		watchEvery: 250 * time.Millisecond, blind: 2 * time.Second, nearFresh: time.Second,
		readTimeout: 2 * time.Second, learn: time.Second, waitMost: 2 * time.Second, askEvery: 20 * time.Millisecond,
		tries: 2, lastTries: 6, retryFrom: 100 * time.Millisecond,
		spoolReserve: time.Second, recoverEvery: 200 * time.Millisecond, doubt: 1500 * time.Millisecond,
		minRenewal: near.MinRenewal, minCached: 16, setItems: usersets.MinItems,
	}
}

const (
	// noteLanes is how many rounds of notes are under way at once: with two, one is
	// gathered while the other is on its way.
	noteLanes = 2
	// logged is how long after its clock the log surely has an operation that it takes.
	logged = 10 * time.Second
	// maxDirty is as far as dirty rows are counted for Lag.
	maxDirty = 1000
)
