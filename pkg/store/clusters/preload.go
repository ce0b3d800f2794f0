package clusters

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"likectl/pkg/preload"
	"likectl/pkg/store/tables"
	"likectl/pkg/visibility"
)

// Preload implements [preload.Source]. It fails if rows have moved; other reads then load the new layout.
func (s *Store) Preload(ctx context.Context, q preload.Query) (all preload.Rows, err error) {
	each := slices.Repeat([]preload.Query{{Counters: q.Counters, Topic: q.Topic, Striped: q.Striped}}, len(s.dbs))
	each[0].RowQuery = visibility.RowQuery{BlocksOf: q.BlocksOf, FollowsOf: q.FollowsOf, Limit: q.Limit}
	home := &s.layout.Load().Home
	for _, key := range q.Names {
		own := &each[home.Cluster(tables.NameItem(key))]
		own.Names = append(own.Names, key)
	}
	for _, item := range q.Items {
		own := &each[home.Cluster(item)]
		own.Items = append(own.Items, item)
	}
	for _, c := range q.Counted {
		each[c.Database].Counted = append(each[c.Database].Counted, c)
	}
	found := make([]preload.Rows, len(each))
	err = cmp.Or(runConcurrently(len(each), func(c int) (err error) {
		db, ok := s.dbs[c].(preload.Source)
		if own := each[c]; !ok {
			err = errors.ErrUnsupported
		} else if len(own.Names)+len(own.Items)+len(own.Counted)+len(own.BlocksOf)+len(own.FollowsOf) > 0 {
			found[c], err = db.Preload(ctx, own)
		}
		return err
	})...)
	for _, rows := range found {
		all.Names, all.Items, all.Ties = append(all.Names, rows.Names...), append(all.Items, rows.Items...), append(all.Ties, rows.Ties...)
	}
	return all, err
}
