package service

import (
	"likectl/cmd/internal/service/backlogs"
	"likectl/cmd/internal/service/erasure"
)

func (t *Tier) newCopies(waiter *backlogs.Waiter) *erasure.Copies {
	cache := &erasure.Redis{Config: t.Config.Redis.Store()}
	cache.Config.Logger = t.log
	if len(cache.Config.Addrs) == 0 && t.local.redis != "" {
		cache.Config.Addrs = []string{t.local.redis}
	}
	t.opened.Push("redis for erasures", cache.Close)
	return &erasure.Copies{
		Databases: &t.Databases,
		Process:   process{t},
		Side:      t.Side,
		Serve:     t.options.Serve,
		Migrated:  t.Record.Exists(),
		Backlogs:  waiter,
		Redis:     cache,
		Log:       t.log,
	}
}

// process implements [erasure.Process].
type process struct{ *Tier }

// FeedRuns implements [erasure.Process].
func (p process) FeedRuns() bool { return p.local.feeds.Load() > 0 }

// Striped implements [erasure.Process].
func (p process) Striped() *erasure.Copies { return copiesOf(p.local.striped.Load()) }

// Embedded implements [erasure.Process].
func (p process) Embedded(region string) *erasure.Copies { return copiesOf(p.embeddedTier(region)) }

func copiesOf(t *Tier) *erasure.Copies {
	if t == nil {
		return nil
	}
	return t.derived
}
