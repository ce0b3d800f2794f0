package service

import (
	"likectl/cmd/internal/service/backlogs"
	"likectl/cmd/internal/service/erasure"
	"likectl/migrate"
	"likectl/pkg/changes"
)

func (a *Assembly) newCopies(waiter *backlogs.Waiter) *erasure.Copies {
	cache := &erasure.Redis{Config: a.Config.Redis.Store()}
	cache.Config.Logger = a.log
	if len(cache.Config.Addrs) == 0 && a.local.redis != "" {
		cache.Config.Addrs = []string{a.local.redis}
	}
	a.opened.Push("redis for erasures", cache.Close)
	return &erasure.Copies{
		Databases: a.Databases,
		Process:   process{a},
		Side:      a.Migration.Side,
		Serve:     a.options.Serve,
		Migrated:  a.Migration.Record.Exists(),
		Backlogs:  waiter,
		Redis:     cache,
		Log:       a.log,
	}
}

// process implements [erasure.Process].
type process struct{ *Assembly }

// NewFeed implements [erasure.Process].
func (p process) NewFeed() *changes.Feed { return p.ChangeFeed().NewFeed() }

// Migration implements [erasure.Process].
func (p process) Migration() *migrate.Record { return p.Assembly.Migration.Current() }

// FeedRuns implements [erasure.Process].
func (p process) FeedRuns() bool { return p.local.feeds.Load() > 0 }

// Striped implements [erasure.Process].
func (p process) Striped() *erasure.Copies { return copiesOf(p.local.striped.Load()) }

// Embedded implements [erasure.Process].
func (p process) Embedded(region string) *erasure.Copies {
	return copiesOf(p.Regions.embeddedTier(region))
}

func copiesOf(a *Assembly) *erasure.Copies {
	if a == nil {
		return nil
	}
	return a.derived
}
