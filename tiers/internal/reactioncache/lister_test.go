package reactioncache

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
)

// disk counts the statements of several databases. Each database has other items of every user.
type disk struct {
	list   func(context.Context, likes.UserID) ([]likes.Item, error)
	parts  []*databaseOnDisk
	length int // of a history in one database
	delay  time.Duration

	mu                        sync.Mutex
	statements, running, peak int
}

type databaseOnDisk struct {
	store.SetSource

	disk  *disk
	first int
	extra int // items beyond the disk's length
	err   error
}

func newDisk(databases, length int) *disk {
	d := &disk{length: length}
	var all []Database
	for i := range databases {
		part := &databaseOnDisk{disk: d, first: 1 + i*length}
		d.parts = append(d.parts, part)
		all = append(all, Database{Edges: simtest.Histories{SetSource: part}, Guard: breaker.Trusted{}.Do, Others: databases - 1})
	}
	d.list = new(Lister).In(all...)
	return d
}

func (p *databaseOnDisk) UserEdges(context.Context, likes.UserID, int) ([]store.SlotEdge, error) {
	p.disk.read()
	edges := make([]store.SlotEdge, p.disk.length+p.extra)
	for i := range edges {
		edges[i].Edge = likes.Edge{Item: post(p.first + i)}
	}
	return edges, p.err
}

func (d *disk) read() {
	d.mu.Lock()
	d.statements++
	d.running++
	d.peak = max(d.peak, d.running)
	d.mu.Unlock()
	<-time.After(d.delay)
	d.mu.Lock()
	d.running--
	d.mu.Unlock()
}

// listWhole checks one user's items, and returns the most statements that ran at once.
func (d *disk) listWhole(t *testing.T, delay time.Duration) int {
	t.Helper()
	d.delay = delay
	d.peak = 0
	items, err := d.list(t.Context(), 1)
	require.NoError(t, err)
	listed := map[likes.Item]bool{}
	for _, item := range items {
		listed[item] = true
	}
	require.Len(t, listed, len(d.parts)*d.length)
	return d.peak
}

func TestSlowDatabasesAreListedInRounds(t *testing.T) {
	for databases, inARound := range map[int]int{1: 1, 2: 1, 4: 1, 5: 2, 256: 64} {
		simtest.Bubble(t, func(t *testing.T) {
			d := newDisk(databases, 10)
			require.Equal(t, databases, d.listWhole(t, time.Millisecond))
			require.Equal(t, databases, d.listWhole(t, slowStatement))
			require.Equal(t, inARound, d.listWhole(t, slowStatement))
			for range cautiousUsers {
				require.Equal(t, inARound, d.listWhole(t, time.Millisecond))
			}
			require.Equal(t, databases, d.listWhole(t, time.Millisecond))
		})
	}
}

func TestAFailedRoundEndsTheListing(t *testing.T) {
	simtest.Bubble(t, func(t *testing.T) {
		d := newDisk(4, 10)
		d.listWhole(t, slowStatement)
		d.statements = 0
		d.parts[1].err = likes.ErrUnavailable
		items, err := d.list(t.Context(), 1)
		require.ErrorIs(t, err, likes.ErrUnavailable)
		require.Empty(t, items)
		require.Equal(t, 2, d.statements)
	})
}

func TestRoundsShareOneUsersTime(t *testing.T) {
	simtest.Bubble(t, func(t *testing.T) {
		d := newDisk(4, 5*itemsPerStatement)
		d.listWhole(t, readTimeout/10)
		_, err := d.list(t.Context(), 1)
		require.ErrorIs(t, err, errTooSlow)
	})
}

func TestTheLongestHistoryMayBeSpreadUnevenly(t *testing.T) {
	simtest.Bubble(t, func(t *testing.T) {
		d := newDisk(4, 1000)
		d.parts[3].extra = maxEdges - 4*d.length
		items, err := d.list(t.Context(), 1)
		require.NoError(t, err)
		require.Len(t, items, maxEdges)

		d.parts[3].extra++
		_, err = d.list(t.Context(), 1)
		require.ErrorIs(t, err, errTooLong)
	})
}

func TestAListingMayLeaveOutEveryDatabase(t *testing.T) {
	lister := Lister{caution: cautiousUsers}
	items, err := lister.In()(t.Context(), 1)
	require.NoError(t, err)
	require.Empty(t, items)
}
