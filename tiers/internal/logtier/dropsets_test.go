package logtier

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/tiers/internal/splitledger"
	"likectl/tiers/internal/usersets"
)

var (
	_ lateWriter = (*splitledger.Ledger)(nil)
	_ filtered   = (*splitledger.Ledger)(nil)
)

type writtenUpTo struct {
	store.SetSource
	next int64
}

func (w *writtenUpTo) Written(s store.Share) bool { return s.Next == w.next }

func TestARunOfSetsWaitsForTheRedoRecord(t *testing.T) {
	edges, s := &writtenUpTo{next: 4}, &partitionState{next: 5}
	l := lane{applier: &applier{sets: new(usersets.Cache), setSource: edges}}
	require.Zero(t, l.setRunOf(s))
	edges.next = 5
	run := l.setRunOf(s)
	require.NotZero(t, run)
	require.Equal(t, run, l.setRunOf(s))
}
