package clusters

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/preload"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/pkg/visibility"
)

// SumTotals computes a user's totals page by page, for stores that cannot do it in one query.
//
// Deprecated: use [SumTotalsOf].
func SumTotals(ctx context.Context, s DB, user likes.UserID) (store.Totals, error) {
	return SumTotalsOf(ctx, s, s, user)
}

// Of returns the error that prevented reading item, or nil if item was read.
//
// Deprecated: treat the whole read as failed.
func (e *PartialError) Of(item likes.Item) error {
	if c := e.slots.Cluster(item); c < len(e.errs) {
		return e.errs[c]
	}
	return nil
}

// ErrorOf returns the part of err that applies to item, or nil if that item was
// read successfully.
//
// Deprecated: treat the whole read as failed.
func ErrorOf(err error, item likes.Item) error {
	if partial := (*PartialError)(nil); errors.As(err, &partial) {
		return partial.Of(item)
	}
	return err
}

// Preload implements [preload.Source]. It fails if rows have moved; other reads then load the new layout.
//
// Deprecated: set preload.Config.Sources, so that each database fails by itself.
func (s *Store) Preload(ctx context.Context, q preload.Query) (all preload.Rows, err error) {
	each := s.splitPreload(q)
	found := make([]preload.Rows, len(each))
	err = cmp.Or(runConcurrently(len(each), func(c int) (err error) {
		db, ok := s.dbs[c].(preload.Source)
		if !ok {
			return errors.ErrUnsupported
		}
		own := each[c]
		if len(own.Names)+len(own.Items)+len(own.Counted)+len(own.BlocksOf)+len(own.FollowsOf) > 0 {
			found[c], err = db.Preload(ctx, own)
		}
		return err
	})...)

	for _, rows := range found {
		all.Names = append(all.Names, rows.Names...)
		all.Items = append(all.Items, rows.Items...)
		all.Ties = append(all.Ties, rows.Ties...)
	}
	return all, err
}

// splitPreload returns the part of q that each database answers. Database 0 has all blocks and follows.
func (s *Store) splitPreload(q preload.Query) []preload.Query {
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
	return each
}
