package ranges

import (
	"cmp"
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/bubbletest"
	"likectl/pkg/likes"
	"likectl/pkg/store/tables"
)

type inMemory map[string][]byte

func (m inMemory) Load(_ context.Context, name string, value any) error {
	if m[name] == nil {
		return nil
	}
	return json.Unmarshal(m[name], value)
}

func (m inMemory) Save(_ context.Context, name string, value any) (err error) {
	m[name], err = json.Marshal(value)
	return err
}

func TestAFailureRepeatsOnlyThePagesSinceTheCheckpoint(t *testing.T) {
	const ranges, pages, perCheckpoint, key = 3, 20, 4, "\xff\x00"
	for failAt := 1; failAt <= ranges*pages; failAt++ {
		bubbletest.Run(t, func(t *testing.T) {
			read := 0
			r := Runner{Checkpoints: inMemory{}, Pace: func(context.Context, int) error { return nil }, Resumed: func(int64) {}}
			run := func() (Totals, error) {
				deferred := 0
				w := Keyed("rows", ranges, func(_ context.Context, _ int, after *tables.Row, sum *Totals) (next *tables.Row, err error) {
					time.Sleep(300 * time.Millisecond)
					read, sum.Rows, deferred = read+1, sum.Rows+1, deferred+1
					next = cmp.Or(after, &tables.Row{Bytes: key})
					require.Equal(t, key, next.Bytes)
					if next.N[1]++; next.N[1] == pages {
						next = nil
					}
					if read == failAt {
						err = likes.ErrUnavailable
					}
					return next, err
				})
				w.Settle = func(_ context.Context, sum *Totals) error {
					for ; deferred > 0; deferred-- {
						sum.Found(false, "a difference")
					}
					return nil
				}
				return r.Run(t.Context(), w)
			}
			_, err := run()
			require.ErrorIs(t, err, likes.ErrUnavailable)
			sum, err := run()
			require.NoError(t, err)
			require.EqualValues(t, ranges*pages, sum.Rows)
			require.EqualValues(t, ranges*pages, sum.Differences)
			require.Len(t, sum.Examples, MaxExamples)
			require.LessOrEqual(t, read, ranges*pages+perCheckpoint)
		})
	}
}
