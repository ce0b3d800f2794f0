package tier2

import (
	"time"

	"likectl/pkg/near"
	"likectl/tiers/internal/usersets"
)

// timing is when the protocol does what. Tests change it to see that each number
// is needed; everybody else has the standard.
type timing struct {
	// drainEvery is the time between the beginnings of two passes, drainAge the age
	// from which a pass takes a row: long enough for the writer's own puts, which
	// take a millisecond, and its removal of the row, so that a pass finds next to
	// nothing; short, since both are part of how old a wrong value gets.
	drainEvery, drainAge time.Duration
	// blind is how long after the beginning of its last complete pass an instance
	// still reads the cache: three passes, the middle one of which may fail. A value
	// is wrong for at most blind + drainAge, and by what a node is late.
	blind time.Duration
	// cleanEvery is how long the rows of confirmed batches are gathered before one
	// statement removes them. Below drainAge, or every pass would find them.
	cleanEvery time.Duration
	// recoverEvery is the time between two looks at a spool that is not empty.
	recoverEvery time.Duration
	// readTimeout ends what a read waits for the primary; then the last known value
	// is the answer. Readers that wait for one another's fetch wait as long.
	readTimeout time.Duration
	// spoolReserve is the part of a flush's time that is left for the spool when
	// the commit gets no answer: an fsync, and its callers' wait for the clock.
	spoolReserve time.Duration
	// nearFresh is how long a value in this process is an answer, and a fetch under way may
	// be waited for by those who come later: what it brings was read when it had just
	// begun. board, if it is not 0, is the latter: tests show that it must not be longer.
	nearFresh, board time.Duration
	// clockError bounds the error of the clocks of operations that the primary
	// takes: a quarter of a second of round trip would exceed it, a network within
	// a region has a thousandth. spoolMargin is how far operations that are spooled step
	// over the time: twice that, and the microseconds by which clocks of a batch differ.
	clockError, spoolMargin time.Duration
	// spoolWait is the longest wait for a clock. The error of one that has lost its
	// reference grows by 0.2 ms a second (pkg/clock), so an instance spools for more
	// than an hour without it, and then refuses.
	spoolWait time.Duration
	// closeBehind is how old at most what the replica surely shows may be for listings
	// to be read from it: below the contract's EdgeStaleness, beside which it is the
	// one part.
	closeBehind time.Duration
	// minRenewal is the fewest counts that are renewed together.
	minRenewal int
	// setItems is the number of items from which a read of one counter uses the user's set.
	setItems int
	// bulk is the number of writes from which a commit fills no cache entries.
	bulk int
}

func standard() timing {
	const clockError, maxBatch = 100 * time.Millisecond, 10_000 // of write.max_batch
	return timing{
		drainEvery: 500 * time.Millisecond, drainAge: 300 * time.Millisecond, blind: 1500 * time.Millisecond,
		cleanEvery: 100 * time.Millisecond, recoverEvery: 200 * time.Millisecond,
		readTimeout: 2 * time.Second, spoolReserve: time.Second,
		nearFresh: time.Second, clockError: clockError, spoolMargin: 2*clockError + maxBatch*time.Microsecond, spoolWait: 2 * time.Second,
		closeBehind: 2 * time.Second, minRenewal: near.MinRenewal, setItems: usersets.MinItems, bulk: 32,
	}
}

const (
	// drainRows is how many rows a step of a pass takes, stateKeys how many cells it
	// reads and writes at a time: some 3 ms of either store, far below the cache's
	// timeout, or a pass that has much to do would never get through.
	// A row names up to a thousand edges, and a step holds all of its rows' cells in
	// memory: some 25 MB.
	drainRows, stateKeys = 100, 256
	// fewEdges is up to how many memberships are looked up in the cache first.
	fewEdges = 4
	// lagRows is as far as dirty rows are counted for Lag.
	lagRows = 1000
	// maxUncleaned bounds the ids that wait to be removed; beyond it the passes
	// find them.
	maxUncleaned = 10_000
)
