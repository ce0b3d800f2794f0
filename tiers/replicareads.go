package tiers

import (
	"cmp"
	"context"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/tiers/internal/failover"
	"likectl/tiers/tier1"
)

// replicaReads is tier 1 with postgres.replica_reads.
type replicaReads struct {
	*tier1.Service
	pages failover.Pages // each call works on its own copy
}

// watchWithReplica replaces tier 1's health checks: the instance stays ready while its replica answers.
func (t *Tier) watchWithReplica(ping, write func(context.Context) error) error {
	primary, err := t.guard(breaker.BackendConfig{
		Name: string(t.stores.Engine), Role: breaker.Primary, Policy: t.databasePolicy(), Probe: ping,
		Means:   "counts and users' own reactions come from the replica if that is usable, marked stale; writes and lists get 503; acknowledged writes are safe",
		Instead: messageIf(func() bool { return !t.replicaAnswers() }, withoutStore),
	})
	if err != nil {
		return err
	}
	t.Guarded = primary.Do
	writes, err := t.guard(breaker.BackendConfig{Name: "writes", Role: breaker.Primary, Policy: t.databasePolicy(), Probe: write, Means: withoutWrites})
	if err != nil {
		return err
	}
	replica, err := t.addDatabase(primary)
	if err != nil {
		return err
	}
	return t.watch("reads", withoutStore, func(context.Context) error {
		if replica.Usable() {
			return nil
		}
		return cmp.Or(primary.Err(), writes.Err())
	})
}

// withReplica returns the service, with its replica as a fallback if it has one.
func (t *Tier) withReplica(service *tier1.Service) Service {
	if !t.hasReplica() {
		return service
	}
	db := t.sources[0]
	return replicaReads{service, failover.Pages{Primary: service, Breaker: db.breaker, Replica: db.replica, Patience: t.cfg.HTTP.RequestTimeout / 10}}
}

func (s replicaReads) Feed(user likes.UserID, items []likes.Item) likes.PageReader {
	s.pages.Primary = s.Service.Feed(user, items)
	return &s.pages
}

func (s replicaReads) PageCounts(ctx context.Context, counters []likes.Counter, items []likes.Item, seen []likes.Version, out []likes.Count) {
	s.pages.PageCounts(ctx, counters, items, seen, out)
}

func (s replicaReads) PageHas(ctx context.Context, counters []likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version, out []likes.Membership) {
	s.pages.PageHas(ctx, counters, user, items, seen, out)
}

func (s replicaReads) Counts(ctx context.Context, c likes.Counter, items []likes.Item, seen []likes.Version) []likes.Count {
	out := make([]likes.Count, len(items))
	s.PageCounts(ctx, []likes.Counter{c}, items, seen, out)
	return out
}

func (s replicaReads) Has(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership {
	out := make([]likes.Membership, len(items))
	s.PageHas(ctx, []likes.Counter{c}, user, items, seen, out)
	return out
}
