package localcache_test

import (
	"testing"
	"time"

	"likectl/pkg/serving/localcache"
)

func BenchmarkFresh(b *testing.B) {
	c, now := open(b, 10_000), time.Now()
	for i := range 10_000 {
		c.Offer(key(i), value{1, 1}, now)
	}
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i++ {
			c.Fresh(key(i*7919%10_000), now)
		}
	})
}

func BenchmarkOffer(b *testing.B) {
	c, now := open(b, 10_000), time.Now()
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i++ {
			c.Offer(key(i*7919%20_000), value{int64(i), 1}, now)
		}
	})
}

func BenchmarkFlights(b *testing.B) {
	f, keys := localcache.NewFlights[int, int](time.Second), make([]int, 50)
	for i := range keys {
		keys[i] = i
	}
	b.ReportAllocs()
	for b.Loop() {
		f.Do(b.Context(), keys, make(answers, len(keys)), func([]int, answers) {})
	}
}
