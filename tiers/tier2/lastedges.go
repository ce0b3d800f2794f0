package tier2

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/internal/reactioncache"
)

// fetchElsewhere answers a read that the primary has failed, or has had no turn for.
func (s *Service) fetchElsewhere(ctx context.Context, keys []likes.Edge, cause error, out []localcache.Answer[edge], from *Reads) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timing.readTimeout) // the primary may have used it up
	defer cancel()

	replicated := s.replicaRegisters(ctx, keys)
	switch {
	case replicated != nil || !errors.Is(cause, fallback.ErrBusy):
		s.lastEdges(ctx, keys, replicated, cause, out)
	case s.replica != nil:
		// A replica is refused just after an outage, while the primary is still slow. Waiting keeps feeds whole.
		s.fetchStored(ctx, fallback.Wait, keys, out, from)
	default:
		for i := range keys {
			out[i].Err = cause // an old state would be a guess
		}
	}
}

// lastEdges returns the last known states. An unknown edge is an error, never "not liked". replicated may be nil.
func (s *Service) lastEdges(ctx context.Context, keys []likes.Edge, replicated []edge, cause error, out []localcache.Answer[edge]) {
	cached := s.cache.Get(ctx, keys)
	set := s.sets.Last(ctx, keys[0].User)
	setGone := s.sets != nil && set == ""
	for i, e := range keys {
		entry := cached[i]
		inRedis := entry.Err == nil && entry.Present

		// Take the newest state from memory, Redis, the replica and the user's set.
		best, at, found := s.edges.Last(e)
		offer := func(v edge) {
			if !found || best.Before(v.CacheValue) {
				best, at, found = v, time.Time{}, true
			}
		}
		if inRedis {
			offer(edge{CacheValue: entry.CacheValue})
		}
		if replicated != nil {
			offer(replicated[i])
		}
		if set.Answers(e.Item) {
			offer(edgeOf(set.Register(e), likes.Epoch(s.epoch.Load())))
		}

		needsSet := best.N == 0 || s.isPage(keys) // a single read may keep an old like, but never an old denial
		last := reactioncache.LastKnown{
			Confirmed: replicated != nil || (inRedis && !entry.Leased),
			At:        at,
			Own:       s.trustsOwnWrite(best, at),
			Unwatched: setGone && needsSet && entry.Err == nil,
		}
		if !found || last.Outdated(set, e.Item) {
			out[i].Err = reactioncache.UnknownReaction(e.Item, cause)
			continue
		}

		s.edges.Offer(e, best, at) // keep the edge as a stale fallback, in case Redis fails too
		best.stale = true
		out[i].Value = best
	}
}

// trustsOwnWrite reports whether this instance's write may count as the last before an outage. An unlike must have been
// current when the outage began, or it could deny another instance's like.
func (s *Service) trustsOwnWrite(v edge, known time.Time) bool {
	if !v.own {
		return false
	}
	ageAtOutage := time.Since(known) - s.sincePass()
	return v.N != 0 || ageAtOutage <= s.contract.EdgeStaleness
}

// isPage reports whether a read of these edges uses their user's set.
func (s *Service) isPage(keys []likes.Edge) bool {
	severalCounters := keys[0].Counter != keys[len(keys)-1].Counter
	return severalCounters || len(keys) >= s.timing.setItems
}

// replicaRegisters reads edges from the replica. It returns nil if there is none or the read fails.
func (s *Service) replicaRegisters(ctx context.Context, keys []likes.Edge) []edge {
	if s.replica == nil {
		return nil
	}
	rows := make([]likes.Register, len(keys))
	if store.ReadRegisters(ctx, s.replica, keys, rows) != nil {
		return nil
	}
	return edgesOf(rows, likes.Epoch(s.epoch.Load())) // use the cache's epoch, so that the newest clock wins
}
