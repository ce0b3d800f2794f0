package ranges

import (
	"cmp"
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/bubbletest"
)

// inMemory is one checkpoint.
type inMemory struct {
	mu   sync.Mutex
	text []byte
}

func (m *inMemory) Load(_ context.Context, _ string, value any) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.text == nil {
		return nil
	}
	return json.Unmarshal(m.text, value)
}

func (m *inMemory) Update(_ context.Context, _ string, change func(json.RawMessage) (any, error)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	value, err := change(m.text)
	if err == nil {
		m.text, err = json.Marshal(value)
	}
	return err
}

func (m *inMemory) runner() Runner {
	return Runner{Checkpoints: m, Team: Alone, Pace: func(context.Context, int, int) error { return nil }, Resumed: func(int64) {}}
}

func TestTheLaterClaimOfARangeWins(t *testing.T) {
	r, attempts := new(inMemory).runner(), int64(0)
	var w Work
	w.Page = func(ctx context.Context, _ Range, sum *Totals) ([]byte, error) {
		switch attempts++; attempts {
		case 1:
			_, err := r.Run(ctx, w)
			require.ErrorIs(t, err, likes.ErrUnavailable)
		case 2: // it dies halfway, and may have overwritten the first one's rows
			return nil, likes.ErrUnavailable
		}
		sum.Rows = attempts
		return nil, nil
	}
	sum, err := r.Run(t.Context(), w)
	require.NoError(t, err)
	require.EqualValues(t, 3, sum.Rows)
}

func TestAReleasedCheckpointResumesUndivided(t *testing.T) {
	r := (&inMemory{text: []byte(`{"Cursor":"YQ==","Rows":7,"Done":false}`)}).runner()
	sum, err := r.Run(t.Context(), Work{
		Divide: func(context.Context, int) ([]Range, error) { return Equal(4), nil },
		Page: func(_ context.Context, at Range, sum *Totals) ([]byte, error) {
			require.Equal(t, Range{Cursor: []byte("a")}, at)
			sum.Rows++
			return nil, nil
		},
	})
	require.NoError(t, err)
	require.EqualValues(t, 8, sum.Rows)
}

func TestAFailureRepeatsOnlyThePagesSinceTheCheckpoint(t *testing.T) {
	const ranges, pages, perCheckpoint, key = 3, 20, 4, "\xff\x00"
	for failAt := 1; failAt <= ranges*pages; failAt++ {
		bubbletest.Run(t, func(t *testing.T) {
			read := 0
			r := new(inMemory).runner()
			run := func() (Totals, error) {
				deferred := 0
				w := Keyed("rows", make([]Sample, ranges), func(_ context.Context, k Keys, sum *Totals) (next *tables.Row, err error) {
					time.Sleep(300 * time.Millisecond)
					read, sum.Rows, deferred = read+1, sum.Rows+1, deferred+1
					next = cmp.Or(k.After, &tables.Row{Bytes: key})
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
