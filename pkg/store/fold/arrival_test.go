package fold_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/fold"
)

func TestOnlyAClickThatArrivedWellBeforeAnotherOfItsBatchLoses(t *testing.T) {
	e := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: 1}
	for gap, want := range map[time.Duration]likes.Outcome{5 * time.Millisecond: likes.Changed, time.Second: likes.Superseded} {
		now := time.Now()
		ms := []likes.Mutation{{Op: likes.Clear, Edge: e, Arrived: now}, {Op: likes.Set, Edge: e, Arrived: now.Add(-gap)}}

		var f fold.Folder
		writes := f.Issue(ms, func() likes.Clock { return likes.ClockAt(time.Now(), 1) })
		require.Equal(t, want == likes.Changed, writes[0].Liked)
		require.False(t, writes[0].Clock.Time().Before(now.Add(-time.Millisecond)), "it has the later arrival")

		out := make([]likes.Result, len(ms))
		f.Issued(ms, f.Written(), now, out)
		require.Equal(t, want, out[1].Outcome)
	}
}
