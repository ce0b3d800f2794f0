package capped

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMap_KeepsLatestValuesWithinItsLimit(t *testing.T) {
	const keys, heaviest = 100, 5
	for _, limit := range []int{0, 3, 60, keys * heaviest} {
		m, model, pick := New[int](limit, func(v int) int { return v }), map[int]int{}, rand.New(rand.NewPCG(1, 2))
		for range 1000 {
			key := pick.IntN(keys)
			if model[key] = pick.IntN(heaviest + 1); model[key] == 0 {
				m.Delete(key)
			} else {
				m.Put(key, model[key])
			}
			weight := 0
			for key, want := range model {
				got, ok := m.Get(key)
				if weight += got; ok || limit == keys*heaviest {
					require.Equal(t, want, got)
				}
			}
			require.LessOrEqual(t, weight, limit)
			require.Equal(t, limit-weight, m.room)
		}
		m.Clear()
		require.Zero(t, m.Len())
	}
}
