package installation

import "likectl/migrate/internal/derived"

// watchCopies makes the tier's erasures cover the derived copies.
func (t *Tier) watchCopies() {
	cache := &derived.Redis{Config: t.Config.Redis.Store()}
	cache.Config.Logger = t.log
	if len(cache.Config.Addrs) == 0 && t.local.redis != "" {
		cache.Config.Addrs = []string{t.local.redis}
	}
	t.opened.Push("redis for erasures", cache.Close)
	copiesOf := func(other *Tier) *derived.Copies {
		if other == nil {
			return nil
		}
		return other.derived
	}
	t.derived = &derived.Copies{
		Databases: &t.Databases,
		Side:      t.Side,
		Serve:     t.options.Serve,
		Migrated:  t.Record.Exists(),
		Peers:     &t.peers,
		Redis:     cache,
		Log:       t.log,
		Flush:     t.Flush,
		AwaitLog:  t.backlogs.AwaitLog,
		NewFeed:   t.NewFeed,
		FeedRuns:  func() bool { return t.local.feeds.Load() > 0 },
		Migration: t.Migration,
		Striped:   func() *derived.Copies { return copiesOf(t.local.striped.Load()) },
		Embedded:  func(region string) *derived.Copies { return copiesOf(t.embeddedTier(region)) },
	}
	t.Erasures = t.derived.Preparing(t.Erasures)
	t.LocalErasures = t.derived.Preparing(t.LocalErasures)
}
