package storetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/longtest"
)

// testLedgerSnapshot: a user likes and unlikes with every window; edge, count and offset
// that are read together belong together.
func testLedgerSnapshot(t *testing.T, s LedgerStore) {
	const windows, readers = 200, 2
	share := lease(t, s, "a", 1, life)[0]
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	errs := make(chan error, readers)
	for range readers {
		go func() {
			var out [1]store.EdgeAt
			errs <- reread(ctx, func() error {
				err := s.EdgesAt(t.Context(), topic, []likes.Edge{edge(1, 1)}, []int{0}, out[:])
				offset := out[0].Count.Version.N
				liked, clock := offset%2 == 1, likes.Clock(0)
				if offset > 0 {
					clock = clockAt(offset)
				}
				if err == nil && (out[0].Liked != liked || out[0].Count.N != offset%2 || out[0].Clock != clock) {
					err = fmt.Errorf("never so: %+v", out[0])
				}
				return err
			})
		}()
	}
	for n := int64(1); n <= windows; n++ {
		w := set(1, 1, n)
		w.Liked = n%2 == 1
		apply(t, s, &share, n, w)
	}
	stop()
	for range readers {
		require.NoError(t, <-errs)
	}
}

// record is one entry of a log: a write or an event.
type record struct {
	write store.Write
	add   store.Add
	event bool
}

// randomLog has n records of few users and items, some twice and some late.
func randomLog(random *rand.Rand, n int, id func() int64) (log []record) {
	for i := range int64(n) {
		switch {
		case len(log) > 0 && random.IntN(5) == 0:
			log = append(log, log[random.IntN(len(log))])
		case random.IntN(4) == 0:
			log = append(log, record{event: true, add: view(id(), byte(random.IntN(200)), 1)})
		default:
			w := set(1+random.Int64N(5), id(), i)
			w.Liked = random.IntN(2) == 0
			log = append(log, record{write: w})
		}
	}
	return log
}

// ledgerModel is the expected state after some records.
type ledgerModel struct {
	newest map[likes.Edge]store.Write
	counts map[store.Key]int64
	events map[store.Add]bool
}

func newLedgerModel() *ledgerModel {
	return &ledgerModel{newest: map[likes.Edge]store.Write{}, counts: map[store.Key]int64{}, events: map[store.Add]bool{}}
}

func (m *ledgerModel) apply(rs ...record) {
	for _, r := range rs {
		if r.event {
			if !m.events[r.add] {
				m.events[r.add] = true
				m.counts[r.add.Key]++
			}
			continue
		}
		w, k := r.write, store.Key{Counter: r.write.Edge.Counter, Item: r.write.Edge.Item}
		if old := m.newest[w.Edge]; w.Clock > old.Clock {
			m.newest[w.Edge] = w
			m.counts[k] += number(w.Liked) - number(old.Liked)
		}
	}
}

func number(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// windowOf applies records of a share.
func windowOf(share store.PartitionLease, rs []record) store.Window {
	var ws []store.Write
	adds := map[store.Add]bool{}
	for _, r := range rs {
		if r.event {
			adds[r.add] = true
		} else {
			ws = append(ws, r.write)
		}
	}
	w := window(share, share.Next+int64(len(rs)), ws...)
	for a := range adds {
		w.Adds = append(w.Adds, a)
	}
	slices.SortFunc(w.Adds, store.Add.Compare)
	return w
}

// testLedgerProgram applies a random log in random windows; some are given up half-way,
// some come again from a holder that was replaced, and some after a rewind.
func testLedgerProgram(t *testing.T, s LedgerStore) {
	seed := longtest.Seed()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 11))
	log := randomLog(random, 500, func() int64 { return 1 + random.Int64N(3) })
	share, rewound, lost := lease(t, s, "a", 1, life)[0], false, 0
	end := int64(len(log))
	for share.Next < end {
		to := min(share.Next+1+random.Int64N(30), end)
		w := windowOf(share, log[share.Next:to])
		ctx, cancel := context.WithCancel(t.Context())
		if random.IntN(2) == 0 {
			cancel()
			ctx, cancel = context.WithTimeout(t.Context(), time.Duration(random.IntN(1000))*time.Microsecond)
		}
		_, err := s.CommitWindow(ctx, w)
		cancel()
		if err != nil {
			// The next lease fences any commit in flight, and shows whether the window was applied.
			require.True(t, errors.Is(err, likes.ErrUncertain) || errors.Is(err, likes.ErrUnavailable), "%v", err)
			lost++
			require.NoError(t, s.Leave(t.Context(), topic, "a"))
			now := lease(t, s, "a", 1, life)[0]
			require.Contains(t, []int64{share.Next, to}, now.Next)
			share = now
			continue
		}
		share.Next = to
		switch dice := random.IntN(8); {
		case dice == 0 || !rewound && to > end/2:
			rewound = true
			require.NoError(t, s.Rewind(t.Context(), topic, 0, random.Int64N(to)))
			share = lease(t, s, "a", 1, life)[0]
		case dice == 1:
			require.NoError(t, s.Leave(t.Context(), topic, "a"))
			lease(t, s, "b", 1, life)
			require.NoError(t, s.Leave(t.Context(), topic, "b"))
			share = lease(t, s, "a", 1, life)[0]
			_, err := s.CommitWindow(t.Context(), w)
			require.ErrorIs(t, err, likes.ErrFenced)
		}
	}
	t.Logf("%d windows were given up", lost)
	m := newLedgerModel()
	m.apply(log...)
	m.compareLedger(t, s, 0)
}

// compareLedger reads everything back.
func (m *ledgerModel) compareLedger(t *testing.T, s LedgerStore, partition int) {
	t.Helper()
	for e, w := range m.newest {
		var out [1]store.EdgeAt
		require.NoError(t, s.EdgesAt(t.Context(), topic, []likes.Edge{e}, []int{partition}, out[:]))
		require.Equal(t, w.Liked, out[0].Liked, e)
		require.Equal(t, w.Clock, out[0].Clock, e)
	}
	for k, n := range m.counts {
		require.Equal(t, n, tally(t, s, k).N, k)
	}
	requireExact(t, s)
}

// testManyHolders applies one log with constantly expiring leases, while replaced members keep trying. Every count
// must match the log up to its reported offset.
func testManyHolders(t *testing.T, s LedgerStore) {
	const partitions, records, members, most = 3, 400, 4, 12
	seed := longtest.Seed()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 12))
	var logs [partitions][]record
	var truth [partitions][]map[store.Key]int64 // by offset
	for p := range logs {
		logs[p] = randomLog(random, records, func() int64 { return int64(p) + partitions*(1+random.Int64N(2)) })
		m := newLedgerModel()
		for i := range records + 1 {
			at := make(map[store.Key]int64)
			for k, n := range m.counts {
				at[k] = n
			}
			truth[p] = append(truth[p], at)
			if i < records {
				m.apply(logs[p][i])
			}
		}
	}
	var fenced sync.Map
	parallel(t, members+1, func(ctx context.Context, n int) error {
		random := rand.New(rand.NewPCG(seed, uint64(n))) //nolint:gosec // a small number
		if n == members {
			return readUntilDone(ctx, s, random, records, truth[:])
		}
		return holdUntilDone(ctx, s, random, fmt.Sprint(n), logs[:], truth[:], &fenced)
	})
	count := 0
	fenced.Range(func(any, any) bool { count++; return true })
	t.Logf("%d windows were fenced", count)
	for p := range logs {
		m := newLedgerModel()
		m.apply(logs[p]...)
		m.compareLedger(t, s, p)
	}
}

// holdUntilDone is a member that works until all logs are applied.
func holdUntilDone(ctx context.Context, s store.Ledger, random *rand.Rand, member string, logs [][]record, truth [][]map[store.Key]int64, fenced *sync.Map) error {
	var shares []store.PartitionLease
	for turn := 0; ; turn++ {
		if len(shares) == 0 || random.IntN(3) == 0 { // otherwise reuse the old, possibly expired leases
			var err error
			life := time.Duration(1+random.IntN(20)) * time.Millisecond
			if shares, err = s.Lease(ctx, store.LeaseAsk{Topic: topic, Partitions: len(logs), Member: member, TTL: life}); err != nil {
				return err
			}
		}
		left, err := recordsLeft(ctx, s, logs)
		if err != nil || left == 0 {
			return err
		}
		for i := range shares {
			share, log := &shares[i], logs[shares[i].Partition]
			to := min(share.Next+1+random.Int64N(12), int64(len(log)))
			if share.Next == to {
				continue
			}
			w := windowOf(*share, log[share.Next:to])
			w.TTL = time.Millisecond
			done, err := s.CommitWindow(ctx, w)
			if errors.Is(err, likes.ErrFenced) {
				fenced.Store(fmt.Sprint(member, turn, i), true)
				shares = nil
				break
			}
			if err != nil {
				return err
			}
			share.Next = to
			for _, c := range done.Changed {
				if want := truth[share.Partition][to][c.Key]; c.N != want {
					return fmt.Errorf("%v is %d after the window to %d of partition %d, want %d", c.Key, c.N, to, share.Partition, want)
				}
			}
		}
	}
}

func recordsLeft(ctx context.Context, s store.Ledger, logs [][]record) (left int64, err error) {
	all, err := s.Progress(ctx, topic)
	for _, log := range logs {
		left += int64(len(log))
	}
	for _, p := range all {
		left -= p.Next
	}
	return left, err
}

// readUntilDone reads counters of all partitions at once.
func readUntilDone(ctx context.Context, s store.Ledger, random *rand.Rand, records int64, truth [][]map[store.Key]int64) error {
	var keys []store.Key
	var partitions []int
	for p := range truth {
		for k := range truth[p][records] {
			keys, partitions = append(keys, k), append(partitions, p)
		}
	}
	random.Shuffle(len(keys), func(i, j int) {
		keys[i], keys[j], partitions[i], partitions[j] = keys[j], keys[i], partitions[j], partitions[i]
	})
	out := make([]store.CountRow, len(keys))
	for {
		if err := s.CountsAt(ctx, topic, keys, partitions, out); err != nil {
			return err
		}
		done := true
		for i, c := range out {
			if want := truth[partitions[i]][c.Version.N][keys[i]]; c.N != want {
				return fmt.Errorf("%v is %d at offset %d of partition %d, want %d", keys[i], c.N, c.Version.N, partitions[i], want)
			}
			done = done && c.Version.N == records
		}
		if done {
			return nil
		}
	}
}
