package visibility

import (
	"cmp"
	"context"
	"errors"
	"time"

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

// guarded is a [Source] that queries Config.Source, and falls back to Config.Standby.
type guarded struct{ *Config }

func (g guarded) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Facts) error {
	return withStandby(ctx, g.Config, g.Source, g.Standby, g.Standby != nil, func(ctx context.Context, s Source, _ bool) error {
		return s.Facts(ctx, viewer, items, out)
	})
}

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
		err = g.checkStandby(complete, viewer, items, facts)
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

func (g guarded) checkStandby(complete time.Time, viewer likes.UserID, items []likes.Item, facts []Facts) (err error) {
	if viewer > 0 {
		err = checkReplicated(g.Journal, complete, subject{user: viewer}, false)
	}
	for i, item := range items {
		err = cmp.Or(err, checkReplicated(g.Journal, complete, subject{item: item}, facts[i].Known))
	}
	return err
}
