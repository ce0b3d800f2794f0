package itemmerge

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/bulk"
	"likectl/pkg/store/tables"
	"likectl/pkg/visibility"
)

// WriteCatalog writes a batch to w, but keeps merged items deleted and replaces merged users by their targets. A loaded
// file often predates a merge, and a revived item would show tallies that its target counts too.
// Only Catalog and Records.Databases are needed.
func (s Stores) WriteCatalog(ctx context.Context, w bulk.Writer, b bulk.Batch) (bulk.Result, error) {
	b.Rows = slices.Clone(b.Rows)
	if err := s.replaceUsers(ctx, b); err != nil {
		return bulk.Result{}, err
	}
	revives := func(r bulk.Row) bool { return r.State == visibility.Live || r.State == visibility.Hidden }
	if b.Table != bulk.Items || !slices.ContainsFunc(b.Rows, revives) {
		return w.WriteCatalog(ctx, b)
	}
	paths, err := s.Merged(ctx, tables.Map(b.Rows, func(r bulk.Row) likes.Item { return r.Item }))
	if err != nil {
		return bulk.Result{}, err
	}
	var merged []int
	for i, r := range b.Rows {
		if paths[r.Item] != nil && revives(r) {
			b.Rows[i].State, merged = 0, append(merged, i)
		}
	}
	result, err := w.WriteCatalog(ctx, b)
	result.Merged = merged
	return result, err
}

// replaceUsers leaves a row alone if a user would then block or follow themselves, so that the store skips it.
func (s Stores) replaceUsers(ctx context.Context, b bulk.Batch) error {
	targets, err := s.MergedUsers(ctx, b.Users())
	for i, r := range b.Rows {
		if r.User, r.Target = cmp.Or(targets[r.User], r.User), cmp.Or(targets[r.Target], r.Target); r.User != r.Target {
			b.Rows[i] = r
		}
	}
	return err
}
