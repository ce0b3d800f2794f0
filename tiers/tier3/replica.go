package tier3

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Replica is a database's standby. It answers no has_liked, because it lacks the likes that are only in the log.
type Replica interface {
	store.Preloader
	SlotMap(ctx context.Context) (store.SlotMap, likes.Epoch, error)
	// AsOf returns a time such that the replica's counts include every earlier like, in Unix microseconds.
	AsOf() int64
}

// replicaCounts returns the counts that a database's replica has, if any. It caches nothing.
func (s *Service) replicaCounts(ctx context.Context, database int, keys []store.Key) map[store.Key]count {
	replica := s.Databases[database].Replica
	if replica == nil {
		return nil
	}
	asOf := s.inBothLogs(replica.AsOf())
	q, counted := s.countsQuery(keys)
	if _, err := replica.Preload(ctx, q); err != nil {
		return nil
	}
	slots := s.slots.Map()
	if s.slots.Behind(database, q.Counted[0].Values[0].Epoch) { // the database may have given up slots
		newer, _, err := replica.SlotMap(ctx)
		if err != nil {
			return nil
		}
		if newer.Version > slots.Version {
			slots = &newer
		}
	}
	found := map[store.Key]count{}
	for _, k := range keys {
		if slots.Home.Database(k.Item) == database {
			v := counted[k.Item].Values[slices.Index(q.Counters, k.Counter)]
			found[k] = count{CacheValue: v, AsOf: asOf}
		}
	}
	return found
}

// countsQuery returns a query that covers the keys, and its entry for each item.
func (s *Service) countsQuery(keys []store.Key) (store.PreloadQuery, map[likes.Item]*store.PreloadItem) {
	q := store.PreloadQuery{Topic: s.Topic, Striped: s.Stripes > 0}
	counted := map[likes.Item]*store.PreloadItem{}
	for _, k := range keys {
		if !slices.Contains(q.Counters, k.Counter) {
			q.Counters = append(q.Counters, k.Counter)
		}
		if counted[k.Item] == nil {
			counted[k.Item] = &store.PreloadItem{Item: k.Item, Partition: s.group(k.Item)}
			q.Counted = append(q.Counted, counted[k.Item])
		}
	}
	for _, c := range q.Counted {
		c.Values = make([]store.CacheValue, len(q.Counters))
	}
	return q, counted
}
