package writepath_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likectl/pkg/likes"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
)

// An invalid add fails alone, a failed transaction fails only its part, and all other adds count once.
func TestAddApart_AnswersWhatIsRefusedAlone(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		adds := make([]store.Add, rapid.IntRange(1, 40).Draw(t, "adds"))
		for i := range adds {
			adds[i].Item.ID = likes.ItemID(i + 1)
		}
		bad := rapid.SliceOfDistinct(rapid.IntRange(0, len(adds)-1), rapid.ID[int]).Draw(t, "bad")
		lost := rapid.IntRange(0, len(adds)).Draw(t, "lost") - 1 // -1: none
		added, calls := map[likes.ItemID]int{}, 0
		out := make([]store.Added, len(adds))
		err := writepath.AddApart(adds, out, func(part []store.Add, out []store.Added) error {
			calls++
			require.Len(t, out, len(part))
			for _, a := range part {
				if slices.Contains(bad, int(a.Item.ID)-1) {
					return likes.Errorf(likes.ErrInvalid, "refused")
				}
			}
			for i, a := range part {
				if int(a.Item.ID)-1 == lost {
					return likes.Errorf(likes.ErrUncertain, "lost")
				}
				added[a.Item.ID]++
				out[i] = store.Added{New: true}
			}
			return nil
		})
		if len(adds) == 1 && len(bad) == 1 {
			require.ErrorIs(t, err, likes.ErrInvalid, "there is nothing to take apart")
			return
		}
		if len(bad) == 0 && lost >= 0 {
			require.ErrorIs(t, err, likes.ErrUncertain, "and is not tried again in parts")
			require.Equal(t, 1, calls)
			return
		}
		require.NoError(t, err)
		for i, a := range out {
			switch {
			case slices.Contains(bad, i):
				require.ErrorIs(t, a.Err, likes.ErrInvalid)
				require.Zero(t, added[adds[i].Item.ID])
			case a.Err == nil:
				require.True(t, a.New)
				require.Equal(t, 1, added[adds[i].Item.ID])
			default:
				require.GreaterOrEqual(t, lost, 0)
				require.ErrorIs(t, a.Err, likes.ErrUncertain)
			}
		}
	})
}
