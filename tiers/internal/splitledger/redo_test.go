package splitledger

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// leasedPartition is a database and an edge store with one partition, whose lease never changes hands.
type leasedPartition struct {
	Database
	store.Registers

	next  int64
	redo  []byte
	reads int
}

func (p *leasedPartition) Lease(context.Context, store.LeaseAsk) ([]store.Share, error) {
	return []store.Share{{Epoch: 1, Next: p.next}}, nil
}

func (p *leasedPartition) ReadCounts(_ context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	p.reads++
	snap := q.NewSnapshot()
	snap.Next[0] = p.next
	snap.Redo[0] = p.redo
	return snap, nil
}

func (p *leasedPartition) CommitCounts(_ context.Context, w store.CountWindow) (store.Committed, error) {
	p.next = w.Advances[0].To
	p.redo = w.Redo[0]
	return store.Committed{}, nil
}

func (p *leasedPartition) ClearRedo(context.Context, string, store.Share) error {
	p.redo = nil
	return nil
}

func (*leasedPartition) Get(context.Context, []likes.Edge, []likes.Register) error { return nil }
func (*leasedPartition) Put(context.Context, []store.SlotEdge) error               { return nil }

func TestOnlyAWindowWithEdgesIsTidied(t *testing.T) {
	db := new(leasedPartition)
	l := New(db, Config{Topic: "likes", Layout: onePartition, Registers: db})
	commit := func(writes ...store.Write) {
		advance := store.Advance{Epoch: 1, From: db.next, To: db.next + 1}
		_, err := l.CommitWindow(t.Context(), store.Window{Topic: "likes", Life: time.Second, Writes: writes, Advances: []store.Advance{advance}})
		require.NoError(t, err)
	}
	readsWhileIdle := func() int {
		before := db.reads
		for range 3 {
			_, err := l.Lease(t.Context(), store.LeaseAsk{})
			require.NoError(t, err)
			l.workers.Wait()
		}
		return db.reads - before
	}

	commit(store.Write{Edge: viralEdge(1), Liked: true, Clock: 1})
	require.NotEmpty(t, db.redo)
	require.Equal(t, 1, readsWhileIdle())
	require.Empty(t, db.redo, "it names a user")

	commit() // only passes records of other databases
	require.Zero(t, readsWhileIdle())
	require.NoError(t, l.Close(t.Context()))
}
