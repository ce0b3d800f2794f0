package server

import (
	"context"
	"errors"
	"time"

	"likectl/cmd/internal/service"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/config"
)

// rulesEvery is how often a worker compares its rules with the store's.
const rulesEvery = time.Second

// restoreEvery is how often an API server checks whether another one has replaced its rules.
const restoreEvery = 5 * time.Second

// settleRules is the last step of a start, so that a server that fails to start changes no rule in any embedded region.
func (s *Server) settleRules(ctx context.Context) {
	s.started.Store(true)
	for _, region := range s.regions() {
		region.recordRules(ctx)
	}
	if s.assembly().RulesMayChange() {
		s.opened.Go(ctx, "rules", s.watchRules)
	}
	if s.cfg.Has(config.RoleAPI) {
		s.opened.Go(ctx, "recorded rules", s.restoreRules)
		s.opened.Go(ctx, "votes", s.checkVotes)
	}
}

// restoreRules undoes the rules of a server that has been withdrawn.
func (s *Server) restoreRules(ctx context.Context) {
	job := lifecycle.Job{
		Name:    "recorded rules",
		Warning: "could not compare the store's recorded rules with those of the running instances; requests are not affected",
		Log:     s.log,
		Every:   restoreEvery,
	}
	job.Run(ctx, func(ctx context.Context) error { return s.assembly().RestoreRules(ctx) })
}

func (s *Server) recordRules(ctx context.Context) {
	a := s.assembly()
	if err := a.Tier.WhenAnswered(ctx, a.RecordServer); err != nil { // not fatal: a read-only database can still serve reads
		s.log.Warn("the store's record of its tier and rules was not updated; commands go by the earlier one until the next start", "error", err)
	}
}

// watchRules ends [Server.Serve] with [service.ErrRulesChanged] when the server's rules are outdated. An API server
// checks only once, since it may have started while the database was down.
func (s *Server) watchRules(ctx context.Context) {
	job := lifecycle.Job{
		Name:    "rules",
		Warning: "the store's rules cannot be read; this instance keeps its own meanwhile",
		Log:     s.log,
		Every:   rulesEvery,
	}
	job.Run(ctx, func(ctx context.Context) error {
		err := s.assembly().CheckRules(ctx)
		if errors.Is(err, service.ErrRulesChanged) {
			s.failed <- err
			return lifecycle.ErrDone
		}
		if err == nil && s.cfg.Has(config.RoleAPI) {
			return lifecycle.ErrDone
		}
		return err
	})
}
