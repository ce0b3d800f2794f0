package failover_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	"likectl/testcontainers/support/bubbletest"
	"likectl/tiers/internal/failover"
)

// pair is a primary that writes all the time, and its replica.
type pair struct {
	mu               sync.Mutex
	primary, replica postgres.Standing
	down, paused     bool
}

func (p *pair) pollPrimary(context.Context) (postgres.Standing, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down {
		return postgres.Standing{}, likes.ErrUnavailable
	}
	p.primary.Place.Bytes++
	return p.primary, nil
}

func (p *pair) pollReplica(context.Context) (postgres.Standing, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.paused {
		p.replica = p.primary
		p.replica.Started = 2
		p.replica.InRecovery = true
	}
	return p.replica, nil
}

func (p *pair) promote() {
	p.replica.Place.Timeline++
	p.replica.Epoch++
	p.replica.InRecovery = false
}

func (p *pair) change(f func(*pair), lasting time.Duration) {
	p.mu.Lock()
	if f != nil {
		f(p)
	}
	p.mu.Unlock()
	time.Sleep(lasting)
}

func TestTheLastVerdictStandsThroughAnOutage(t *testing.T) {
	const moment = 500 * time.Millisecond
	for name, c := range map[string]struct {
		trails         time.Duration
		before, during func(*pair)
		refusal        string
	}{
		"current":          {},
		"a moment behind":  {trails: moment},
		"promoted":         {during: (*pair).promote},
		"caught up later":  {trails: time.Minute, during: func(p *pair) { p.paused = false }},
		"far behind":       {trails: 3 * moment, refusal: "trails"},
		"an erasure":       {trails: moment, before: func(p *pair) { p.primary.Erased++ }, refusal: "erasure"},
		"an epoch":         {trails: moment, before: func(p *pair) { p.primary.Epoch++ }, refusal: "restart"},
		"another database": {during: func(p *pair) { p.replica.Database = "other" }, refusal: "not a standby"},
		"an older copy":    {during: func(p *pair) { p.replica.Place.Bytes = 1 }, refusal: "trails"},
		"promoted, and now the primary": {
			during: func(p *pair) {
				p.promote()
				p.replica.Place.Timeline++
				p.primary, p.down = p.replica, false
			},
			refusal: "promoted",
		},
		"promoted beside a live primary": {
			trails: 3 * moment, before: func(p *pair) { p.replica.Place = postgres.Place{Timeline: 2, Bytes: 1 << 40} }, refusal: "trails",
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				p := new(pair)
				f := &failover.Follower{Primary: p.pollPrimary, Replica: p.pollReplica, MaxLag: time.Second, Counted: time.Now}
				require.ErrorIs(t, f.Refusal(), likes.ErrUnavailable)
				go f.Run(t.Context())
				time.Sleep(time.Second + time.Millisecond)
				require.NoError(t, f.Refusal())

				p.change(func(p *pair) { p.paused = true }, 0)
				p.change(c.before, c.trails)
				failed := time.Now()
				p.change(func(p *pair) { p.down = true }, time.Second)
				p.change(c.during, time.Minute)
				if c.refusal != "" {
					require.ErrorContains(t, f.Refusal(), c.refusal)
					return
				}
				require.NoError(t, f.Refusal())
				require.WithinRange(t, time.UnixMicro(f.AsOf()), failed.Add(-time.Second), failed)
			})
		})
	}
}

func TestOnlyASilentReplicaIsLimited(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		p := new(pair)
		f := &failover.Follower{Primary: p.pollPrimary, Replica: p.pollReplica, MaxLag: time.Second, MaxSilence: time.Minute, Counted: time.Now}
		go f.Run(t.Context())
		time.Sleep(time.Second)
		p.change(func(p *pair) { p.down = true }, 59*time.Second)
		require.NoError(t, f.Refusal())
		p.change(func(p *pair) { p.primary.Place.Bytes++ }, 59*time.Second)
		require.NoError(t, f.Refusal(), "only this instance is cut off")
		time.Sleep(2 * time.Second)
		require.ErrorContains(t, f.Refusal(), "visibility.stale")
		p.change(func(p *pair) { p.down = false }, time.Second)
		require.NoError(t, f.Refusal())
	})
}
