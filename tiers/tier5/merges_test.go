package tier5_test

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// mergeBeforeTheMirror merges a user and an item whose likes only the second region has. The
// returned check runs once MirrorMaker has started.
func mergeBeforeTheMirror(t *testing.T, f *federation) (check func(*testing.T)) {
	const guest, member, liked, from, into = firstUser + 50, firstUser + 51, 7050, 7051, 7052
	home, other := f.regions[0], f.regions[1]
	other.apply(t, op(likes.Set, guest, liked), op(likes.Set, member, from), view(from))
	commands := [][]string{
		{"merge-users", "--from", fmt.Sprint(guest), "--into", fmt.Sprint(member), "--admin", home.server.AdminURL},
		{"merge-items", "--from", fmt.Sprint("post:", from), "--into", fmt.Sprint("post:", into), "--admin", home.server.AdminURL},
	}
	codes, outputs := make([]int, len(commands)), make([]string, len(commands))
	var running sync.WaitGroup
	for i, args := range commands {
		running.Go(func() { codes[i], outputs[i] = f.try(t.Context(), home, args...) })
	}
	f.answers(t, http.StatusNotFound, http.MethodGet, other.count(from), "")
	return func(t *testing.T) {
		running.Wait()
		for i, args := range commands {
			if codes[i] != 0 { // MirrorMaker took too long to start
				require.NotEqual(t, 2, codes[i], outputs[i])
				f.expect(t, 0, home, args...)
			}
		}
		counts(t, 1, likes.Likes, liked, f.regions...)
		counts(t, 1, likes.Likes, into, f.regions...)
		counts(t, 1, likes.Views, into, f.regions...)
	}
}
