package tiers

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/rules"
)

// Rules returns a writer that applies exclusive groups and refuses erased users.
func (t *Tier) Rules() *rules.Writer {
	groups := map[likes.Counter]string{}
	for _, c := range t.cfg.Counters {
		groups[c.Stored()] = c.Group
	}
	return &rules.Writer{Next: t.Service.Apply, Groups: rules.NewGroups(groups), Erased: t.knownErased, Edges: t.Store}
}

// knownErased uses the last known erasures while the first database is down, since writes go on.
func (t *Tier) knownErased(ctx context.Context, user likes.UserID) (erased bool) {
	ctx, cancel := context.WithTimeout(ctx, min(time.Second, t.cfg.HTTP.RequestTimeout/4))
	defer cancel()
	read := func(ctx context.Context) (err error) {
		_, erased, err = t.stores.Databases[0].Erasure(ctx, user)
		return err
	}
	if t.Guarded == nil {
		return read(ctx) == nil && erased
	}
	if t.Guarded(ctx, read) != nil {
		return t.ErasedUsers.Has(t.stores.All.HashUser(user))
	}
	return erased
}
