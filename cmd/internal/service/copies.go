package service

import (
	"likectl/cmd/internal/service/backlogs"
	"likectl/cmd/internal/service/erasure"
)

func (a *Assembly) newCopies(waiter *backlogs.Waiter) *erasure.Copies {
	cache := &erasure.Redis{Config: a.Config.Redis.Store()}
	cache.Config.Logger = a.log
	if len(cache.Config.Addrs) == 0 && a.local.redis != "" {
		cache.Config.Addrs = []string{a.local.redis}
	}
	a.opened.Push("redis for erasures", cache.Close)
	return &erasure.Copies{
		Databases: &a.Databases,
		Process:   process{a},
		Side:      a.Side,
		Serve:     a.options.Serve,
		Migrated:  a.Record.Exists(),
		Backlogs:  waiter,
		Redis:     cache,
		Log:       a.log,
	}
}

// process implements [erasure.Process].
type process struct{ *Assembly }

// FeedRuns implements [erasure.Process].
func (p process) FeedRuns() bool { return p.local.feeds.Load() > 0 }

// Striped implements [erasure.Process].
func (p process) Striped() *erasure.Copies { return copiesOf(p.local.striped.Load()) }

// Embedded implements [erasure.Process].
func (p process) Embedded(region string) *erasure.Copies { return copiesOf(p.embeddedTier(region)) }

func copiesOf(a *Assembly) *erasure.Copies {
	if a == nil {
		return nil
	}
	return a.derived
}
