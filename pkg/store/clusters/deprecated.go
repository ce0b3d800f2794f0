package clusters

import (
	"context"
	"errors"

	"likectl/pkg/likes"
	"likectl/pkg/store"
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
