package tier3_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/tiers/tier3"
)

// restart applies 100 likes of item 1, causes a fault, and starts a new aggregator with one more like waiting.
func (s *stage) restart(fault func()) *worker {
	w := s.start(tier3.AggregatorHooks{})
	for u := range int64(100) {
		s.log(partitionOf(1), like(1, 1+u, 1))
	}
	s.until("the likes are counted", func() bool { return s.count(1) == 100 })
	s.end(w)
	s.do(fault)
	s.log(partitionOf(1), like(1, 101, 1))
	return s.start(tier3.AggregatorHooks{OutOfLog: func(_ int, lost *store.OutOfLogError) { s.t.Error(lost) }})
}

func TestARestartAsksASlowStoreForLess(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.restart(func() { s.dbs[0].timesOutAt = 10 })
		s.until("the new like is counted", func() bool { return s.count(1) == 101 })
	})
}

func TestEveryStallShowsAsLag(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fault   func(*stage)
		records int64
	}{
		"edges cannot be read": {func(s *stage) { s.dbs[0].timesOutAt = 1 }, 1},
		"the database is down": {func(s *stage) { s.dbs[0].away = time.Now().Add(time.Hour) }, 0},
		"dead letters are refused": {func(s *stage) {
			p := partitionOf(1)
			s.noLetters, s.logs[p] = true, append(s.logs[p], store.Record{Offset: 100, Key: []byte("?")})
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, 1, func(s *stage) {
				w := s.restart(func() { c.fault(s) })
				<-time.After(20 * time.Second)
				require.Equal(t, c.records, w.Behind()[0].Records)
				require.Greater(t, w.Behind()[0].Oldest, 15*time.Second)
				s.do(func() { s.dbs[0].timesOutAt, s.dbs[0].away, s.noLetters = 0, time.Time{}, false })
				s.until("the new like is counted", func() bool { return s.count(1) == 101 })
				<-time.After(time.Second)
				require.Equal(t, tier3.Behind{Held: partitions}, w.Behind()[0])
			})
		})
	}
}

func TestARollbackToARetiredTierReportsNoLostRecords(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.restart(func() { s.standby.Store(true); clear(s.dbs[0].edges); clear(s.dbs[0].counts) })
		s.until("the log is applied again", func() bool { return s.count(1) == 101 })
	})
}
