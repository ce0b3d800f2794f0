package app

import (
	"context"

	"likectl/pkg/config"
	"likectl/pkg/httpapi"
	"likectl/pkg/likes"
	"likectl/pkg/rules"
)

// Writer returns the write path for requests and imports.
func (t *Tier) Writer() *rules.Writer {
	w := t.Rules()
	w.Merged = t.itemMerges().Merged
	return w
}

// Conflicts returns reconcile's check of exclusive groups.
func (t *Tier) Conflicts() rules.Conflicts {
	return rules.Conflicts{Writer: t.Rules(), Walker: t.Walker, Barrier: t.localBarrier}
}

// ruledService is a service whose writes pass the rules.
type ruledService struct {
	likes.Service
	writer *rules.Writer
}

func (s ruledService) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	return s.writer.Apply(ctx, ms)
}

func audiences(cfg config.Config) map[likes.Counter]httpapi.Audience {
	all := map[likes.Counter]httpapi.Audience{}
	for audience, names := range map[httpapi.Audience][]string{httpapi.OwnerOnly: cfg.Likers.Owner, httpapi.ServiceOnly: cfg.Likers.Service} {
		for _, name := range names {
			all[cfg.Counters.Set(name)] = audience
		}
	}
	return all
}
