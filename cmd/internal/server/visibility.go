package server

import (
	"context"
	"errors"

	"likectl/cmd/internal/cli"
	"likectl/pkg/access/visibility"
	"likectl/pkg/config"
	"likectl/pkg/likes"
)

// checkAuthorizer rejects bad settings for the external visibility service before any store is opened.
func (s *Server) checkAuthorizer(ctx context.Context) error {
	if s.cfg.Visibility.Authorizer.URL == "" {
		return nil
	}
	authorizer, err := s.openAuthorizer(ctx, s.cfg.Visibility.Authorizer)
	if err != nil {
		return err
	}
	return authorizer.Close(ctx)
}

func (s *Server) openAuthorizer(ctx context.Context, c config.Authorizer) (*visibility.Authorizer, error) {
	authorizer, err := visibility.OpenAuthorizer(ctx, visibility.AuthorizerConfig{Endpoint: c.Endpoint(), Types: s.types, Log: s.log})
	if errors.Is(err, likes.ErrInvalid) {
		err = cli.Usagef("visibility.authorizer.%w", err)
	}
	return authorizer, err
}

// openVisibility creates the Guard that decides who may see an item. The Guard asks the external authorizer if there is
// one, and reads the store otherwise.
func (s *stack) openVisibility(ctx context.Context) (*visibility.Guard, error) {
	cfg, a := s.Assembly.Config, s.Assembly
	s.followJournal(ctx)
	guardConfig := visibility.Config{
		Registered: cfg.Items.Registered,
		Cache:      cfg.Visibility.Cache,
		MaxEntries: cfg.Visibility.MaxEntries,
		Stale:      cfg.Visibility.Stale,
		Log:        s.log,
	}

	if cfg.Visibility.Authorizer.URL != "" {
		authorizer, err := s.openAuthorizer(ctx, cfg.Visibility.Authorizer)
		if err != nil {
			return nil, err
		}
		s.Opened.Push("authorizer", authorizer.Close)
		guardConfig.Authorizer = authorizer
		return visibility.New(guardConfig)
	}

	// t.Catalog reads the same databases, but its wrappers hide their other abilities.
	databases := a.Stores.All
	guardConfig.Source = databases
	guardConfig.Relations = databases
	guardConfig.Rows = databases
	guardConfig.Do = a.Tier.Guarded
	guardConfig.Journal = a.Journal
	guardConfig.Records = a.Records()
	guardConfig.Sharing = a.Tier.Sharing()
	if len(a.Postgres) > 0 {
		guardConfig.Blocking = a.Postgres[0].Blocking
	}
	guardConfig.Home = a.Stores.HomeOf
	guardConfig.Standby = a.Tier.Standby
	guardConfig.StandbyDo = a.Tier.StandbyGuarded
	guardConfig.StandbyComplete = a.Tier.StandbyComplete

	g, err := visibility.New(guardConfig)
	if err == nil && a.Tier.Guarded != nil { // this tier keeps serving while its database is down
		a.Tier.UseGuard(g)
		s.Opened.Go(ctx, "look for restrictions", g.Watch)
	}
	return g, err
}

// followJournal starts to poll the journal of changes, to keep the caches of visibility data and text ids current.
// The polling stops when s is closed.
func (s *stack) followJournal(ctx context.Context) {
	follower, readers := s.Assembly.Journal, s.Assembly.Tier.Journals()
	if s.Assembly.Stores.Answered() {
		follower.PollAll(ctx, readers) // the first poll clears the caches, so do it before requests fill them
	}
	maxAge := min(s.Assembly.Config.Visibility.Cache, s.cfg.Near.Fresh)
	s.Opened.Go(ctx, "journal", func(ctx context.Context) { follower.FollowAll(ctx, readers, maxAge, s.log) })
}
