package bloomfilter

import (
	"context"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/longtest"
)

func (s *service) Restarts(_ context.Context, epoch likes.Epoch) (Restarts, error) {
	return s.restarts[epoch], nil
}

func (s *service) restart() {
	earlier := Restarts{s.epoch: {0: s.next}}
	maps.Copy(earlier, s.restarts[s.epoch])
	s.epoch++
	s.restarts[s.epoch] = earlier
}

func TestRestartsCostNoScan(t *testing.T) {
	s := start(t, 100, 100_000, 1<<20)
	for _, from := range []int{100, 3100} {
		s.window(s.filter, from, from+10)
		s.restart()
		s.window(s.filter, from+10, from+3000)
		s.restart()
		s.maintain()
		require.Equal(t, 10, s.absent(0, from+3010))
	}
	require.Equal(t, 1, s.scans)
}

func TestAFilterHasTheEdgesOfLostCommits(t *testing.T) {
	const stored = 2*logPage + 10
	s := start(t, 0, 100_000, 1<<20)
	s.window(nil, 0, stored)
	for _, applied := range []int64{0, logPage, 2 * logPage} {
		s.next = applied
		s.restart()
		s.maintain()
		require.Zero(t, s.absent(0, stored))
	}
	require.Equal(t, 10, s.absent(stored, stored+10))
	require.Equal(t, 1, s.scans)
}

func TestAnIdleFilterNeedsNoExpiredRecords(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s := start(t, 0, 1000, 1<<20)
		s.window(s.filter, 0, 3)
		<-time.After(confirmEvery)
		s.maintain()
		require.NoError(t, s.log.Expire(t.Context(), 0, 3))
		s.restart()
		s.maintain()
		require.Equal(t, 7, s.absent(0, 10))
		require.Equal(t, 1, s.scans)
	})
}

func TestAScanOutlastsARestartAndTheRetention(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s := start(t, 2, 1000, 1<<20)
		s.filter.cfg.Cache = new(Memory)
		s.midScan = func() {
			s.window(s.filter, 2, 4)
			s.restart()
			s.window(s.filter, 4, 6)
			<-time.After(time.Hour)
		}
		s.maintain()
		require.NoError(t, s.log.Expire(t.Context(), 0, s.next))
		s.maintain()
		require.Equal(t, 4, s.absent(0, 10))
		require.Equal(t, 2, s.scans)
	})
}

func TestADraftOfAnEarlierReleaseIsFinishedAfterARestart(t *testing.T) {
	s := start(t, 2, 1000, 1<<20)
	s.filter.cfg.Cache = new(Memory)
	s.builder.plan = plan{}
	require.NoError(t, s.builder.revisePlan(t.Context()))
	j := s.builder.plan.jobs[0]
	require.NoError(t, s.builder.draft(j).put(t.Context(), header{job: j.id}, make([]store.FilterBlock, j.length+j.ranges)))
	s.restart()
	s.midScan = func() { s.window(s.filter, 2, 4) }
	s.maintain()
	require.Equal(t, []job{j}, s.builder.plan.jobs)
	s.maintain()
	require.Equal(t, 6, s.absent(0, 10))
}

func TestNoOrderOfRestartsAndLossesHidesAnEdge(t *testing.T) {
	for run := range longtest.Pick[uint64](20, 1000) {
		bubbletest.Run(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(longtest.Seed(), run))
			s := start(t, 0, 1000, 1<<20)
			s.filter.cfg.Cache = &forgetful{rng: rng, states: map[string][][]store.FilterBlock{}}
			var logEnd int64
			for range 100 {
				n := len(s.stored)
				switch rng.IntN(8) {
				case 0:
					s.restart()
				case 1: // a failover loses commits
					s.next = max(0, s.next-rng.Int64N(6))
					s.restart()
				case 2: // slots arrive
					s.commit(edges(n, n+1), 0)
					s.epoch++
				case 3, 4:
					s.maintain()
				default:
					s.next = logEnd
					s.window([]*Filter{nil, s.filter}[rng.IntN(2)], n, n+2)
					logEnd = s.next
				}
				require.Zero(t, s.absent(0, len(s.stored)))
			}
		})
	}
}
