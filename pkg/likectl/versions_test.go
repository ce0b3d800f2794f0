package likectl

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/client"
	"likectl/testcontainers/support/bubbletest"
)

func post(id int) Item { return Item{Type: "post", ID: strconv.Itoa(id)} }

func TestVersions_AReadGetsTheViewersOwnAndThenTheNewest(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var vs versions
		vs.add("ann", post(1), []string{"cleared", "ann's"})
		for i := range 20 {
			vs.add("fan"+strconv.Itoa(i), post(1+i%2), []string{strconv.Itoa(i)})
		}
		vs.add("ann", post(3), []string{"of another item"})

		tokens := vs.forRead("ann", post(1), post(2), post(1))
		require.Len(t, tokens, maxSent)
		require.Equal(t, []string{"ann's", "cleared", "19", "18"}, tokens[:4])
		require.Equal(t, []string{"of another item"}, vs.forRead("", post(3)))
		require.Empty(t, vs.forRead("ann", Item{Type: "reel", ID: "1"}))
		require.Equal(t, []string{"of another item", "ann's", "cleared"}, vs.forUser("ann"))
	})
}

func TestVersions_MemoryIsBounded(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var vs versions
		for i := range 2 * maxKept {
			vs.add("ann", post(i), []string{"token"})
		}
		require.Len(t, vs.all, maxKept)
		require.Len(t, vs.byWriter, 2*maxKept+1)
		require.Empty(t, vs.forRead("ann", post(maxKept-1)))
		require.NotEmpty(t, vs.forRead("ann", post(maxKept)))

		time.Sleep(keepFor)
		require.Empty(t, vs.forRead("ann", post(maxKept)))
		require.Empty(t, vs.byWriter)
	})
}

func TestVersions_ABusyClientSendsOnlyTheViewersOwn(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var vs versions
		for range 2 {
			vs.add("ann", post(1), []string{"ann's"})
			vs.add("bob", post(1), []string{"bob's"})
			for range maxSharedReads {
				require.Empty(t, vs.forRead("cy", post(2)))
				require.Len(t, vs.forRead("cy", post(1)), 2)
			}
			require.Empty(t, vs.forRead("cy", post(1)))
			require.Equal(t, []string{"ann's"}, vs.forRead("ann", post(1)))
			time.Sleep(keepFor)
		}
	})
}

func TestVersions_AReadWithTokensLeavesTimeForOneWithout(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		plain := new(client.Client)
		included, err := readIncluding(ctx, plain, []string{"token"}, func(ctx context.Context, via *client.Client) error {
			if via != plain {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		require.NoError(t, err)
		require.False(t, included)
	})
}
