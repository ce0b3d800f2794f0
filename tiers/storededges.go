package tiers

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// StoredEdges reads each edge from the database or the edge store that has its item. The counts may be older than the edges.
func (t *Tier) StoredEdges(ctx context.Context, edges []likes.Edge) ([]store.EdgeAt, error) {
	layout := t.cfg.Layout()
	home := t.stores.Ledgers("").Slots // t.Ledgers may be outdated, because slots can move
	all := make([]store.EdgeAt, len(edges))

	for cluster, db := range t.Ledgers.Databases {
		var some []likes.Edge
		var at, partitions []int
		for i, e := range edges {
			if home.Database(e.Item) == cluster {
				some = append(some, e)
				at = append(at, i)
				partitions = append(partitions, layout.Partition(e))
			}
		}

		read := db.EdgesAt
		if split, ok := db.(interface {
			StoredEdges(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error
		}); ok {
			read = split.StoredEdges // half as many reads of Cassandra
		}
		rows := make([]store.EdgeAt, len(some))
		if err := read(ctx, t.cfg.Kafka.Topic, some, partitions, rows); err != nil {
			return nil, err
		}
		for n, i := range at {
			all[i] = rows[n]
		}
	}
	return all, nil
}
