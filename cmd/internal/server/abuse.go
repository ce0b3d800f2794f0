package server

import (
	"context"
	"errors"

	"likectl/pkg/access/abuse"
	"likectl/pkg/access/visibility"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/likes"
)

// openGuard sets up the checks against abuse, if any abuse rule is configured.
func (s *Server) openGuard(ctx context.Context) (err error) {
	c := s.cfg.Guard()
	if c.Empty() {
		return nil
	}
	if s.guard == nil {
		s.metrics.Abuse(abuse.Reasons(), abuse.Results())
	}
	c.Types, c.Log = s.types, s.log
	c.Hooks = abuse.Hooks{Refused: s.metrics.AbuseRefused, Scored: s.metrics.Scored, Read: s.metrics.AbuseRead}
	if s.guard, err = abuse.Open(ctx, c); err == nil {
		s.opened.Push("guard against abuse", s.guard.Close)
	}
	return usageerr.Mark(err)
}

// ownersFrom returns a function that looks up the owners of items, for the abuse rule that sets a limit per owner.
// The function receives only items that the client may see, so the limit reveals nothing about hidden items. While
// source is unavailable, the function reports no owners, and the limit does not apply.
func ownersFrom(source visibility.Source) abuse.OwnerFunc {
	return func(ctx context.Context, items []likes.Item) ([]likes.UserID, error) {
		facts, owners := make([]visibility.Facts, len(items)), make([]likes.UserID, len(items))
		for from := 0; from < len(items); from += likes.MaxRead {
			part := items[from:min(from+likes.MaxRead, len(items))]
			err := source.Facts(ctx, visibility.Anonymous, part, facts[from:])
			if errors.Is(err, likes.ErrUnavailable) {
				return owners, nil
			}
			if err != nil {
				return nil, err
			}
		}
		for i, f := range facts {
			owners[i] = f.Owner
		}
		return owners, nil
	}
}
