package server

import (
	"context"
	"time"

	"likectl/pkg/base/lifecycle"
)

// voteGrace is how long all API servers must have a new group before its extra votes are removed. A canary is alone for a
// while whenever the other instance restarts, and a mistake in a file must be undone in time. Tests shorten it.
var voteGrace = 15 * time.Minute

// checkVotes removes the extra votes in a new group.
func (s *Server) checkVotes(ctx context.Context) {
	job := lifecycle.Job{
		Name:    "votes",
		Warning: "could not check a new group for users with several votes; requests are not affected",
		Log:     s.log,
		Every:   restoreEvery,
	}

	var found time.Time // when extra votes were counted, if all servers have had the group since
	job.Run(ctx, func(ctx context.Context) error {
		needed, err := s.assembly().NeedsVoteCheck(ctx)
		switch {
		case err != nil || !needed:
			found = time.Time{}
		case found.IsZero():
			found, err = s.announceExtraVotes(ctx)
		case time.Since(found) >= voteGrace:
			err = s.removeExtraVotes(ctx)
		}
		return err
	})
}

// announceExtraVotes returns the current time if it finds any, and otherwise the zero time.
func (s *Server) announceExtraVotes(ctx context.Context) (time.Time, error) {
	extra, err := s.assembly().CountExtraVotes(ctx)
	if err != nil || extra == 0 {
		return time.Time{}, err
	}
	s.log.Warn("counters with data were put into a group, so each user's older votes in it will be removed; to keep them, restart "+
		"without the group; `likectl reconcile --all` removes them now", "votes", extra, "removed_in", voteGrace.String())
	return time.Now(), nil
}

func (s *Server) removeExtraVotes(ctx context.Context) error {
	removed, err := s.assembly().RemoveExtraVotes(ctx)
	if removed > 0 {
		s.log.Warn("removed the older votes in a new group", "votes", removed)
	}
	return err
}
