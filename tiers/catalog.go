package tiers

import (
	"context"
	"slices"
	"sync"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// Journals returns a new reader of each database's journal.
func (s *Stores) Journals() []journal.Reader {
	if several := s.several(); several != nil {
		return several.FollowJournals()
	}
	return []journal.Reader{s.Databases[0].FollowJournal()}
}

// Journals is like [Stores.Journals], but lets the caches last until a database's circuit breaker has closed.
func (t *Tier) Journals() []journal.Reader {
	readers := t.stores.Journals()
	for n, db := range t.sources {
		readers[n] = holdingBack(readers[n], db.breaker.Err)
	}
	return readers
}

// maxHold limits the hold for a database that answers, but stays down because it takes no writes.
const maxHold = 10 * time.Second

// holdingBack returns a reader that goes on failing while the database counts as down. The first poll after an outage
// empties the caches, and requests would have no source at all.
func holdingBack(read journal.Reader, down func() error) journal.Reader {
	var heldSince time.Time
	return func(ctx context.Context) ([]journal.Bucket, error) {
		changed, err := read(ctx)
		if heldSince.IsZero() && slices.Contains(changed, journal.All) {
			heldSince = time.Now()
		}
		if err != nil || heldSince.IsZero() {
			return changed, err
		}
		if err := down(); err != nil && time.Since(heldSince) < maxHold {
			return nil, err
		}
		heldSince = time.Time{}
		return []journal.Bucket{journal.All}, nil
	}
}

// HomeOf returns the number of the database that has an item's row in the catalog.
func (s *Stores) HomeOf(item likes.Item) int {
	if several := s.several(); several != nil {
		return several.HomeOf(item)
	}
	return 0
}

// SpreadRows returns a reader of the [tables.Spreadable] tables, whichever databases hold their rows.
func (s *Stores) SpreadRows() tables.Reader {
	if several := s.several(); several != nil {
		return several.SpreadRows()
	}
	return s.Databases[0].Tables()
}

// Sharing returns the means to share viewers' blocks and follows in Redis, or nil. It costs a new viewer up to three more
// round trips, so it is on only in a service that is large enough to have spread its items.
func (t *Tier) Sharing() *visibility.Sharing {
	all := t.stores.several()
	first := t.stores.shared(0)
	if all == nil || first == nil || t.cache == nil {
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
func guardedGet(circuit breaker.Breaker, get getTies) getTies {
	return func(ctx context.Context, names []string) (values []string, err error) {
		if len(names) == 0 { // it would count as a success
			return nil, nil
		}
		err = circuit.Do(ctx, func(ctx context.Context) (err error) { values, err = get(ctx, names); return err })
		return values, err
	}
}
