package app

import (
	"context"
	"errors"
	"log/slog"

	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/pkg/journal"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/visibility"
	"likectl/tiers"
)

// openAuthorizer opens the external visibility service, or returns nil. Its errors carry the exit code
// 2.
func openAuthorizer(ctx context.Context, cfg config.Config, log *slog.Logger) (*visibility.Authorizer, error) {
	if cfg.Visibility.Authorizer.URL == "" {
		return nil, nil //nolint:nilnil // there is none, which is no error
	}
	types, err := cfg.ItemTypes()
	if err != nil {
		return nil, err
	}
	a, err := visibility.OpenAuthorizer(ctx, visibility.AuthorizerConfig{Endpoint: cfg.Visibility.Authorizer.Endpoint(), Types: types, Log: log})
	if errors.Is(err, likes.ErrInvalid) {
		err = cli.Usagef("visibility.authorizer.%w", err)
	}
	return a, err
}

// catalog is the tier's catalog behind the database's circuit breaker. It falls back to the standby.
type catalog struct {
	store.Catalog
	t *Tier
}

var _ tiers.Visibility = catalog{}

func (c catalog) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []visibility.Facts) error {
	return c.ask(ctx, func(ctx context.Context, s tiers.Visibility) error { return s.Facts(ctx, viewer, items, out) })
}

func (c catalog) Blocked(ctx context.Context, viewer likes.UserID, users []likes.UserID, out []bool) error {
	return c.ask(ctx, func(ctx context.Context, s tiers.Visibility) error { return s.Blocked(ctx, viewer, users, out) })
}

func (c catalog) ask(ctx context.Context, question func(context.Context, tiers.Visibility) error) error {
	if c.t.Guarded == nil {
		return question(ctx, c.Catalog)
	}
	err := c.t.Guarded(ctx, func(ctx context.Context) error { return question(ctx, c.Catalog) })
	if c.t.Standby != nil && errors.Is(err, likes.ErrUnavailable) {
		err = c.t.StandbyGuarded(ctx, func(ctx context.Context) error { return question(ctx, c.t.Standby) })
	}
	return err
}

// openSight returns the visibility check, backed by the store or an authorizer.
func (s *stack) openSight(ctx context.Context, outside *visibility.Authorizer) (*visibility.Guard, error) {
	cfg, t := s.cfg, s.tier
	s.followJournal(ctx)
	v := visibility.Config{Registered: cfg.Items.Registered, Cache: cfg.Visibility.Cache, MaxEntries: cfg.Visibility.MaxEntries, Stale: cfg.Visibility.Stale}
	if outside != nil {
		v.Authorizer = outside
		return visibility.New(v)
	}
	v.Source, v.Do = t.Catalog, t.Guarded
	v.Relations, _ = t.stores.Databases[0].(visibility.Relations)
	v.Rows, _ = t.stores.Databases[0].(visibility.RowSource)
	v.Journal = t.journal
	if lister, ok := t.stores.All.(visibility.Lister); ok { // from tier 4 on, the wrapped catalog is not a Lister
		v.Source = struct {
			visibility.Source
			visibility.Lister
		}{t.Catalog, lister}
	}
	v.Standby, v.StandbyDo = t.Standby, t.StandbyGuarded
	g, err := visibility.New(v)
	if err == nil && t.Guarded != nil { // this tier keeps serving while its database is down
		t.UseGuard(g)
		s.opened.Go(ctx, "look for restrictions", g.Watch)
	}
	return g, err
}

// followJournal keeps cached visibility and text ids current until the stack closes.
func (s *stack) followJournal(ctx context.Context) {
	follower, read := s.tier.journal, s.tier.stores.Databases[0].(journal.Store).FollowJournal() //nolint:forcetypeassert // both SQL stores are one
	if s.tier.stores.Answered() {
		_ = follower.Poll(ctx, read) // the first poll invalidates everything, so it comes before any read; Follow retries
	}
	maxAge := min(s.cfg.Visibility.Cache, s.cfg.Near.Fresh)
	s.opened.Go(ctx, "journal", func(ctx context.Context) { follower.Follow(ctx, read, maxAge, s.log) })
}
