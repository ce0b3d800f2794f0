package spool_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// BenchmarkAppend appends one operation a call, by 64 callers at once.
func BenchmarkAppend(b *testing.B) {
	s, _ := newSpool(b)
	var n atomic.Int64
	b.SetParallelism(64)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			i := n.Add(1)
			require.NoError(b, s.Append(b.Context(), []likes.Mutation{op(likes.Set, likes.UserID(i), 1, int(i))}))
		}
	})
}

// BenchmarkDrain drains 500 operations at a time into nothing.
func BenchmarkDrain(b *testing.B) {
	s, _ := newSpool(b)
	ms := make([]likes.Mutation, 500)
	for i := range ms {
		ms[i] = op(likes.Set, likes.UserID(i+1), 1, 1)
	}
	a := taker{}
	for b.Loop() {
		b.StopTimer()
		require.NoError(b, s.Append(b.Context(), ms))
		a.got = a.got[:0]
		b.StartTimer()
		_, err := s.Drain(b.Context(), len(ms), a.apply)
		require.NoError(b, err)
	}
	b.ReportMetric(float64(b.N*len(ms))/b.Elapsed().Seconds(), "entries/s")
}
