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

func TestMap_ShrinksWhenItIsSparse(t *testing.T) {
	const keys = 100_000
	m := New[int, int](keys, nil)
	for k := range keys {
		m.Put(k, k)
	}
	for k := range keys - 1000 {
		m.Delete(k)
	}
	require.LessOrEqual(t, len(m.table.slots), 4*m.Len())
	for k := keys - 1000; k < keys; k++ {
		v, _ := m.Get(k)
		require.Equal(t, k, v)
	}
}
