package tier3

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/tiers/internal/reactioncache"
	"likectl/tiers/tier4"
)

var (
	_ lateWriter = (*tier4.Ledger)(nil)
	_ filtered   = (*tier4.Ledger)(nil)
)

type writtenUpTo struct {
	store.SetSource
	next int64
}

func (w *writtenUpTo) Written(s store.PartitionLease) bool { return s.Next == w.next }

func TestARunOfSetsWaitsForTheRedoRecord(t *testing.T) {
	edges, s := &writtenUpTo{next: 4}, &partitionState{next: 5}
	l := lane{applier: &applier{sets: new(reactioncache.Cache), setSource: edges}}
	require.Zero(t, l.setRunOf(s))
	edges.next = 5
	run := l.setRunOf(s)
	require.NotZero(t, run)
	require.Equal(t, run, l.setRunOf(s))
}
