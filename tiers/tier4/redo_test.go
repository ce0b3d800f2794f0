package tier4

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/bubbletest"
	"likectl/tiers/tier4/bloomfilter"
)

// leasedPartition is a database and an edge store with one partition, whose lease never changes hands.
type leasedPartition struct {
	Database
	store.Registers

	next int64
	redo []byte
	// statements counts those that read or clear the redo record.
	statements int
	edges      []store.SlotEdge
}

func (p *leasedPartition) Lease(context.Context, store.LeaseAsk) ([]store.PartitionLease, error) {
	return []store.PartitionLease{{Epoch: 1, Next: p.next}}, nil
}

func (p *leasedPartition) ReadCounts(_ context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	p.statements++
	snap := q.NewSnapshot()
	snap.Epoch = 1
	snap.Next[0] = p.next
	snap.Redo[0] = p.redo
	return snap, nil
}

func (p *leasedPartition) CommitCounts(_ context.Context, w store.CountWindow) (store.Committed, error) {
	p.next = w.Advances[0].To
	p.redo = w.Redo[0]
	return store.Committed{Epoch: 1}, nil
}

func (p *leasedPartition) ClearRedo(context.Context, string, store.PartitionLease) error {
	p.statements++
	p.redo = nil
	return nil
}

func (*leasedPartition) Get(context.Context, []likes.Edge, []likes.Register) error { return nil }

func (p *leasedPartition) Scan(context.Context, []byte, int) ([]store.SlotEdge, []byte, error) {
	return p.edges, nil, nil
}

func (p *leasedPartition) Put(_ context.Context, edges []store.SlotEdge, _ ...likes.Register) error {
	p.edges = append(p.edges, edges...)
	return nil
}

func (p *leasedPartition) commit(t *testing.T, l *Ledger, writes ...store.Write) {
	t.Helper()
	advance := store.Advance{Epoch: 1, From: p.next, To: p.next + 1}
	_, err := l.CommitWindow(t.Context(), store.Window{Topic: "likes", TTL: time.Second, Writes: writes, Advances: []store.Advance{advance}})
	require.NoError(t, err)
}

func (p *leasedPartition) statementsWhileIdle(t *testing.T, l *Ledger) int {
	t.Helper()
	before := p.statements
	for range 3 {
		_, err := l.Lease(t.Context(), store.LeaseAsk{})
		require.NoError(t, err)
		l.workers.Wait()
	}
	return p.statements - before
}

func TestOnlyAWindowWithEdgesIsTidied(t *testing.T) {
	db := new(leasedPartition)
	l := NewLedger(db, LedgerConfig{Topic: "likes", Layout: onePartition, Registers: db})

	db.commit(t, l, store.Write{Edge: viralEdge(1), Liked: true, Clock: 1})
	require.NotEmpty(t, db.redo)
	require.Equal(t, 1, db.statementsWhileIdle(t, l), "its own record needs no reading")
	require.Empty(t, db.redo, "it names a user")

	db.commit(t, l) // only passes records of other databases
	require.Zero(t, db.statementsWhileIdle(t, l))
	require.NoError(t, l.Close(t.Context()))
}

// takenOver returns a partition whose earlier holder has not written a like to the edge store.
func takenOver() (*leasedPartition, store.SlotEdge) {
	like := store.SlotEdge{Edge: viralEdge(1), Register: likes.Register{Liked: true, Clock: 1, LikedAt: time.UnixMicro(1).UTC()}}
	return &leasedPartition{next: 1, redo: redo(nil).add(like)}, like
}

func TestAnEarlierHoldersRecordIsCopiedBeforeItIsCleared(t *testing.T) {
	db, like := takenOver()
	l := NewLedger(db, LedgerConfig{Topic: "likes", Layout: onePartition, Registers: db})
	require.Equal(t, 2, db.statementsWhileIdle(t, l))
	require.Equal(t, []store.SlotEdge{like}, db.edges)
	require.Empty(t, db.redo)
	require.NoError(t, l.Close(t.Context()))
}

func TestAWindowWithoutEdgesReadsOnlyAnEarlierHoldersRecord(t *testing.T) {
	db, like := takenOver()
	l := NewLedger(db, LedgerConfig{Topic: "likes", Layout: onePartition, Registers: db})
	for range 3 {
		db.commit(t, l)
	}
	require.Equal(t, 1, db.statements)
	require.Equal(t, []store.SlotEdge{like}, db.edges)
	require.NoError(t, l.Close(t.Context()))
}

func TestTheFilterFollowsAWindowWithoutEdges(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		db := new(leasedPartition)
		filter := bloomfilter.New(0, bloomfilter.Config{Layout: onePartition, Log: storetest.NewMemoryLog(1), Cache: new(bloomfilter.Memory)})
		l := NewLedger(db, LedgerConfig{Topic: "likes", Layout: onePartition, Registers: db, Filter: filter})
		builder := bloomfilter.Builder{
			Databases: []bloomfilter.Database{l}, Slots: func() *shard.Map { return new(shard.Map) }, Registers: db, MinKeys: 1000, MaxBytes: 1 << 20,
			Estimate: func(context.Context) (int64, error) { return 0, nil }, Log: slog.New(slog.DiscardHandler),
		}
		building, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		builder.Run(building, func() []int { return []int{0} })

		db.commit(t, l, store.Write{Edge: viralEdge(1), Liked: true, Clock: 1})
		db.commit(t, l)
		require.Equal(t, []bool{false, true}, l.Absent(t.Context(), []likes.Edge{viralEdge(1), viralEdge(2)}))
		require.NoError(t, l.Close(t.Context()))
	})
}
