package tiertest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// A membership may be as old as the staleness bound, but no older.
func TestCheckEdges_HoldsStaleReadsToTheirBound(t *testing.T) {
	g := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: 1}
	at := func(d time.Duration) int64 { return int64(d) }
	like := Event{Kind: KindLike, Edge: g, Call: at(0), Return: at(time.Millisecond)}
	unlike := Event{Kind: KindUnlike, Edge: g, Call: at(10 * time.Second), Return: at(10*time.Second + time.Millisecond)}
	read := func(liked bool, when time.Duration) Event {
		return Event{Client: 1, Kind: KindHas, Edge: g, Liked: liked, Call: at(when), Return: at(when + time.Millisecond)}
	}
	for _, ok := range []Event{read(false, 2*time.Second), read(true, time.Second), read(true, 12*time.Second), read(false, 11*time.Second), read(false, 20*time.Second)} {
		require.NoError(t, CheckEdges([]Event{like, unlike, ok}, 3*time.Second), "%+v", ok)
	}
	for _, bad := range []Event{read(false, 5*time.Second), read(true, 14*time.Second)} {
		require.Error(t, CheckEdges([]Event{like, unlike, bad}, 3*time.Second), "%+v", bad)
	}
	bad := read(true, 14*time.Second)
	bad.Stale = true
	require.NoError(t, CheckEdges([]Event{like, unlike, bad}, 3*time.Second), "it said so")
}
