package itemmerge

import (
	"context"
	"maps"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// The methods in this file, and [Stores.Merged], resolve merged ids for every writer. They need only Catalog and
// Records.Databases.

// MergedUsers maps each given user whose merge has finished to the user who now has their data. It omits a user whose
// target was erased, or whom an earlier release merged. The stores refuse those like any erased user.
func (s Stores) MergedUsers(ctx context.Context, users []likes.UserID) (map[likes.UserID]likes.UserID, error) {
	return s.userTargets(ctx, tables.UserMerges, users)
}

// MergingUsers is like [Stores.MergedUsers], for the merges that are announced or running.
func (s Stores) MergingUsers(ctx context.Context, users []likes.UserID) (map[likes.UserID]likes.UserID, error) {
	return s.userTargets(ctx, tables.Erasures, users)
}

// userTargets reads the column into_id of a table whose key is a user's hash.
func (s Stores) userTargets(ctx context.Context, table *tables.Table, users []likes.UserID) (map[likes.UserID]likes.UserID, error) {
	db, targets := s.Records.Databases[0], map[likes.UserID]likes.UserID{}
	if some, err := db.Scan(ctx, table, nil, 1); err != nil || len(some) == 0 {
		return targets, err
	}
	secret, err := db.HashKey(ctx)
	if err != nil {
		return nil, err
	}
	byKey := make(map[tables.Row]likes.UserID, len(users))
	for _, user := range users {
		hash := secret.Hash(user)
		byKey[tables.Row{Bytes: string(hash[:])}] = user
	}
	rows, err := db.Get(ctx, table, slices.Collect(maps.Keys(byKey)))
	for _, row := range rows {
		if into := likes.UserID(row.N[table.Index("into_id")]); into != 0 {
			targets[byKey[table.Key(row)]] = into
		}
	}
	return targets, err
}

// Targets maps each given item that was merged to the item that has its likes, or to the zero Item while they are
// being moved.
func (s Stores) Targets(ctx context.Context, items []likes.Item) (map[likes.Item]likes.Item, error) {
	paths, err := s.Merged(ctx, items)
	targets := make(map[likes.Item]likes.Item, len(paths))
	for item, path := range paths {
		targets[item] = path[len(path)-1]
		for _, from := range path[:len(path)-1] {
			if merge, err := s.Records.get(ctx, from); err != nil {
				return nil, err
			} else if !merge.finished {
				targets[item] = likes.Item{}
			}
		}
	}
	return targets, err
}
