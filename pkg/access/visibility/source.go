package visibility

import (
	"cmp"
	"context"
	"errors"
	"time"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
)

// withStandby runs a query on the primary and, if that is down, on the standby.
func withStandby[S any](ctx context.Context, c *Config, primary, standby S, hasStandby bool, query func(ctx context.Context, s S, isStandby bool) error) error {
	err := c.Do(ctx, func(ctx context.Context) error { return query(ctx, primary, false) })
	if hasStandby && errors.Is(err, likes.ErrUnavailable) {
		return c.StandbyDo(ctx, func(ctx context.Context) error { return query(ctx, standby, true) })
	}
	return err
}

// guarded queries Config.Source, and falls back to Config.Standby.
type guarded struct{ *Config }

func (g guarded) Restricts(ctx context.Context) (some bool, err error) {
	err = withStandby(ctx, g.Config, g.Source, g.Standby, g.Standby != nil, func(ctx context.Context, s Source, isStandby bool) (err error) {
		lacksChange := isStandby && g.Journal.AnyReported(g.StandbyComplete()) // it may be the very first restriction
		some, err = s.Restricts(ctx)
		some = some || lacksChange
		return err
	})
	return some, err
}

// callDirectly calls ask without a circuit breaker.
func callDirectly(ctx context.Context, ask func(context.Context) error) error { return ask(ctx) }

// decide decides without the cache.
func (g guarded) decide(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Decision) error {
	complete := g.StandbyComplete()
	facts := make([]Facts, len(items))
	var replicated bool
	err := withStandby(ctx, g.Config, g.Source, g.Standby, g.Standby != nil, func(ctx context.Context, s Source, isStandby bool) error {
		replicated = isStandby
		return s.Facts(ctx, max(viewer, Anonymous), items, facts)
	})
	if err == nil && replicated {
		err = CheckStandby(g.Journal, complete, viewer, items, facts)
	}
	if err != nil {
		return err
	}
	for i, f := range facts {
		out[i] = Decide(f, viewer, g.Registered)
		out[i].Stale = replicated
	}
	return nil
}

// CheckStandby returns ErrUnavailable if a standby's answer about the viewer and the items may lack a known change. The
// standby had all commits up to the time complete.
func CheckStandby(changes *journal.Follower, complete time.Time, viewer likes.UserID, items []likes.Item, facts []Facts) (err error) {
	if viewer > 0 {
		err = checkReplicated(changes, complete, subject{user: viewer}, false)
	}
	for i, item := range items {
		err = cmp.Or(err, checkReplicated(changes, complete, subject{item: item}, facts[i].Known))
	}
	return err
}
