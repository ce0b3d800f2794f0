package tier3_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
	"likectl/testcontainers/support/simtest"
)

// At tier 4 a window is counted before its edges reach Cassandra. Neither heartbeats nor offsets may vouch for them until then.
func TestEdgesThatAreCountedButNotStored(t *testing.T) {
	t.Parallel()
	simtest.Bubble(t, func(t *testing.T) {
		r := newRun(1)
		r.world = newWorld(1, "none", intact, 1)
		r.splitUp()
		r.boot(t, 0)
		r.boot(t, 1)
		r.hire(t, 0)
		defer func() {
			r.apis[0].quit(t.Context())
			r.apis[1].quit(t.Context())
			r.fire(t, r.aggs[0])
			r.ends.Wait()
			r.split.close(t.Context())
		}()
		<-time.After(rest)
		e, reader := edgeOf(1, 1), r.apis[1].service
		requireStale := func(want bool) {
			t.Helper()
			var late bool
			_, _, err := reader.Likers(listing.Noting(t.Context(), &late), e.Counter, e.Item, "", 10)
			require.NoError(t, err)
			require.Equal(t, want, late, "the list")
			m := reader.Has(t.Context(), e.Counter, e.User, []likes.Item{e.Item}, nil)[0]
			require.NoError(t, m.Err)
			require.Equal(t, want, m.Stale, "has_liked")
		}

		r.split.readOnly.Store(true)
		liked := r.apis[0].like(t.Context(), e)
		require.NoError(t, liked.Err)
		<-time.After(rest)
		require.EqualValues(t, 1, reader.Counts(t.Context(), e.Counter, []likes.Item{e.Item}, nil)[0].N)
		requireStale(true)

		r.fire(t, r.aggs[0])
		<-time.After(rest)
		r.split.readOnly.Store(false)
		requireStale(true)
		page, _, err := reader.Likers(listing.Exact(t.Context(), liked.Version), e.Counter, e.Item, "", 10)
		require.NoError(t, err)
		require.Len(t, page, 1, "a list includes the write of its version token")

		r.hire(t, 0)
		r.Mu.Lock()
		r.apis[1].Cut = time.Now().Add(time.Hour) // without heartbeats, the polls must show the progress
		r.Mu.Unlock()
		<-time.After(rest)
		requireStale(false)
		for range 100 { // the redo record is never empty
			require.NoError(t, r.apis[0].like(t.Context(), edgeOf(2, 1)).Err)
			<-time.After(50 * time.Millisecond)
		}
		requireStale(false)
	})
}
