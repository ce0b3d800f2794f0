package installation

import (
	"likectl/migrate/internal/backlogs"
	"likectl/migrate/internal/derived"
)

func (t *Tier) newCopies(waiter *backlogs.Waiter) *derived.Copies {
	cache := &derived.Redis{Config: t.Config.Redis.Store()}
	cache.Config.Logger = t.log
	if len(cache.Config.Addrs) == 0 && t.local.redis != "" {
		cache.Config.Addrs = []string{t.local.redis}
	}
	t.opened.Push("redis for erasures", cache.Close)
	return &derived.Copies{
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

// process implements [derived.Process].
type process struct{ *Tier }

// FeedRuns implements [derived.Process].
func (p process) FeedRuns() bool { return p.local.feeds.Load() > 0 }

// Striped implements [derived.Process].
func (p process) Striped() *derived.Copies { return copiesOf(p.local.striped.Load()) }

// Embedded implements [derived.Process].
func (p process) Embedded(region string) *derived.Copies { return copiesOf(p.embeddedTier(region)) }

func copiesOf(t *Tier) *derived.Copies {
	if t == nil {
		return nil
	}
	return t.derived
}
