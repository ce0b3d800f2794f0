package visibility

import (
	"context"
	"errors"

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
	err = withStandby(ctx, g.Config, g.Source, g.Standby, g.Standby != nil, func(ctx context.Context, s Source, _ bool) (err error) {
		some, err = s.Restricts(ctx)
		return err
	})
	return some, err
}

// callDirectly calls ask without a circuit breaker.
func callDirectly(ctx context.Context, ask func(context.Context) error) error { return ask(ctx) }

// decide decides without the cache.
func (g guarded) decide(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Decision) error {
	return withStandby(ctx, g.Config, g.Source, g.Standby, g.Standby != nil, func(ctx context.Context, s Source, isStandby bool) error {
		facts := make([]Facts, len(items))
		if err := s.Facts(ctx, max(viewer, Anonymous), items, facts); err != nil {
			return err
		}
		for i, f := range facts {
			out[i] = Decide(f, viewer, g.Registered)
			out[i].Stale = isStandby
		}
		return nil
	})
}
