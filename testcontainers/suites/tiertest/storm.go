package tiertest

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// Storm has n users like an item through all instances. It calls between at the halfway point, and holds back the last
// tenth of the likes until that returns.
func Storm[S likes.Service](t *testing.T, all []S, item likes.Item, n int, half func()) {
	t.Helper()
	const clients = 64
	var next, done atomic.Int64
	errs, at, over := make(chan error, clients), make(chan struct{}), make(chan struct{})
	for client := range clients {
		go func() {
			for {
				u := next.Add(1)
				if u > int64(n-n/10) {
					<-over
				}
				if u > int64(n) {
					errs <- nil
					return
				}
				e := likes.Edge{Counter: likes.Likes, Item: item, User: likes.UserID(u)}
				r := all[client%len(all)].Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: e}})[0]
				if done.Add(1) == int64(n/2) {
					close(at)
				}
				if r.Err != nil {
					errs <- r.Err
					return
				}
			}
		}()
	}
	func() {
		defer close(over) // also when the test fails
		select {
		case <-at:
		case err := <-errs: // nobody is done before the last tenth
			require.FailNow(t, "a client ended early", "%v", err)
		}
		half()
	}()
	for range clients {
		require.NoError(t, <-errs)
	}
}
