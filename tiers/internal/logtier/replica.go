package logtier

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/preload"
	"likectl/pkg/store"
)

// Replica is a database's standby. It answers no has_liked, because it lacks the likes that are only in the log.
type Replica interface {
	preload.Source
	SlotMap(ctx context.Context) (store.SlotMap, likes.Epoch, error)
	// AsOf returns a time such that the replica's counts include every earlier like, in Unix microseconds.
	AsOf() int64
}

// replicaCounts replaces the last known counts at the given indexes by the replica's, unless those are older. It caches nothing.
func (s *Service) replicaCounts(ctx context.Context, cluster int, keys []store.Key, of []int, out []near.Answer[count]) {
	replica := s.Clusters[cluster].Replica
	if replica == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timing.readTimeout)
	defer cancel()
	asOf := s.inBothLogs(replica.AsOf())
	q, counted := s.countsQuery(near.Pick(keys, of))
	if _, err := replica.Preload(ctx, q); err != nil {
		return
	}
	slots := s.slots.Map()
	if s.slots.Behind(cluster, q.Counted[0].Values[0].Epoch) { // the database may have given up slots
		newer, _, err := replica.SlotMap(ctx)
		if err != nil {
			return
		}
		if newer.Version > slots.Version {
			slots = &newer
		}
	}
	for _, i := range of {
		k := keys[i]
		v := counted[k.Item].Values[slices.Index(q.Counters, k.Counter)]
		outdated := out[i].Err == nil && v.Before(out[i].Value.CellValue)
		if !outdated && slots.Home.Cluster(k.Item) == cluster {
			out[i] = near.Answer[count]{Value: count{CellValue: v, AsOf: asOf, Stale: true}}
		}
	}
}

// countsQuery returns a query that covers the keys, and its entry for each item.
func (s *Service) countsQuery(keys []store.Key) (preload.Query, map[likes.Item]*preload.Counted) {
	q := preload.Query{Topic: s.Topic, Striped: s.Stripes > 0}
	counted := map[likes.Item]*preload.Counted{}
	for _, k := range keys {
		if !slices.Contains(q.Counters, k.Counter) {
			q.Counters = append(q.Counters, k.Counter)
		}
		if counted[k.Item] == nil {
			counted[k.Item] = &preload.Counted{Item: k.Item, Partition: s.group(k.Item)}
			q.Counted = append(q.Counted, counted[k.Item])
		}
	}
	for _, c := range q.Counted {
		c.Values = make([]store.CellValue, len(q.Counters))
	}
	return q, counted
}
