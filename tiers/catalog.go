package tiers

import (
	"context"
	"slices"
	"sync"
	"time"

	"likectl/pkg/journal"
	"likectl/pkg/ladder"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/tables"
	"likectl/pkg/visibility"
)

// Journals returns a new reader of each database's journal.
func (s *Stores) Journals() []journal.Reader {
	if several, ok := s.All.(*clusters.Store); ok {
		return several.FollowJournals()
	}
	return []journal.Reader{sqlstore.Of(s.Databases[0]).FollowJournal()}
}

// Journals is like [Stores.Journals]. The first poll after an outage empties the caches, so it waits briefly for the
// database's circuit breaker to close. Until then, requests have nothing but those caches.
func (t *Tier) Journals() []journal.Reader {
	readers := t.stores.Journals()
	for n, db := range t.sources {
		read := readers[n]
		readers[n] = func(ctx context.Context) ([]journal.Bucket, error) {
			changed, err := read(ctx)
			for !db.breaker.Up() && slices.Contains(changed, journal.All) && ctx.Err() == nil {
				_ = retry.Sleep(ctx, 10*time.Millisecond) // the poll's timeout ends the wait
			}
			return changed, err
		}
	}
	return readers
}

// HomeOf returns the number of the database that has an item's row in the catalog.
func (s *Stores) HomeOf(item likes.Item) int {
	if several, ok := s.All.(*clusters.Store); ok {
		return several.HomeOf(item)
	}
	return 0
}

// SpreadRows returns a reader of the [tables.Spreadable] tables, whichever databases hold their rows.
func (s *Stores) SpreadRows() tables.Reader {
	if several, ok := s.All.(*clusters.Store); ok {
		return several.SpreadRows()
	}
	return sqlstore.Of(s.Databases[0]).Tables()
}

// Sharing returns the means to share viewers' blocks and follows in Redis, or nil. It costs a new viewer up to three more
// round trips, so it is on only in a service that is large enough to have spread its items.
func (t *Tier) Sharing() *visibility.Sharing {
	all, several := t.stores.All.(*clusters.Store)
	first, polled := t.stores.Databases[0].(interface{ JournalPolls() *journal.History })
	if !several || !polled || t.cache == nil {
		return nil
	}
	return &visibility.Sharing{
		// The key is known once the database has answered a poll.
		On:  func() bool { return all.Divided() && t.cache.Up() && first.JournalPolls().Last() != journal.Position{} },
		Get: guardedGet(t.cache, t.stores.Cache.GetTies), Put: t.stores.Cache.PutTies, Polls: first.JournalPolls(),
		Key: sync.OnceValue(func() [16]byte { return all.HashUser(-1) }), // no user has this id
	}
}

type getTies = func(ctx context.Context, names []string) ([]string, error)

// guardedGet reports to the cache's circuit breaker, so that viewers stop waiting for a Redis that hangs.
func guardedGet(guard ladder.Guard, get getTies) getTies {
	return func(ctx context.Context, names []string) (values []string, err error) {
		if len(names) == 0 { // it would count as a success
			return nil, nil
		}
		err = guard.Do(ctx, func(ctx context.Context) (err error) { values, err = get(ctx, names); return err })
		return values, err
	}
}
