// Package derived declares every copy that is derived from the stored data, as package tables declares the data itself.
// Erasures and merges of users, their verification, restores, migrations and `key collect` go through the list.
//
// Merges of items need no entry: they write edges and totals, which reach each copy like any other write.
package derived

import (
	"context"
	"fmt"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// derived declares a copy. Its functions are idempotent, and nil if the copy needs no work.
type derived struct {
	name string
	// tables and prefixes say where the copy is: in these SQL tables, and under these prefixes of Redis keys.
	tables, prefixes []string
	// migrates means that a move to another SQL store takes the tables along. Other copies start empty there.
	migrates bool

	// beforeErase runs while an erased user's edges are still stored.
	beforeErase func(*Region, context.Context, likes.UserID) error
	// erase runs once the edges are gone. It returns nil only if the copy no longer names the user.
	erase func(*Region, context.Context, likes.UserID) error
	// search looks for the user in the parts that erase takes to be clean.
	search func(*Region, context.Context, likes.UserID) error
	// anonymous says why a copy needs no erase function.
	anonymous string

	// reset runs when a backup is restored.
	reset func(*Region, context.Context) error
	// uses visits the items whose text ids the copy needs. collect removes counts that are deleted with their text ids.
	uses    func(*Region, context.Context, func(likes.ItemID)) error
	collect func(*Region, context.Context, []store.Key) error
}

// all lists the copies. A copy comes after those that feed it.
var all = []derived{
	{
		name: "the redo records", tables: []string{"likectl_redo"},
		erase: (*Region).eraseRedo,
	}, {
		// A migration changes the prefix of these keys, and any restore outdates their values by raising the epoch.
		name: "the users' cache entries", tables: []string{"cache_dirty"}, prefixes: []string{"e:", "r:", "u:"},
		beforeErase: (*Region).evictEarly, erase: (*Region).evictUser, search: (*Region).sweepUser,
	}, {
		name: "the cached counts", prefixes: []string{"c:", "i:", "changed", "beats"},
		anonymous: "they have only items and times", collect: (*Region).evictCounts,
	}, {
		// Restores and migrations keep the identity.
		name: "the marker of the cache's owner", prefixes: []string{"owner"},
		anonymous: "it has only the store's identity",
	}, {
		name: "the note that reads pile up", prefixes: []string{"slowreads"},
		anonymous: "it is only a flag",
	}, {
		// They may be in a Redis of their own. A restore or a migration outdates them by raising the epoch.
		name: "the Bloom filters", prefixes: []string{"f:"},
		anonymous: "they have only bits of hashes",
	}, {
		name: "the estimates and rate limits", prefixes: []string{"hll:", "l:"},
		anonymous: "they have only hashes",
	}, {
		// After a restore or a migration, no instance accepts an earlier entry.
		name: "the viewers' blocks and follows", prefixes: []string{"v:"},
		anonymous: "they have only keyed hashes, for five minutes",
	}, {
		name: "the edges deleted by SQL", tables: []string{"deleted_edges"},
		anonymous: "any write, such as an erasure, moves them to the change feed",
	}, {
		name: "the change feed", tables: []string{"change_outbox", "change_held", "change_pages", "change_jobs"}, migrates: true,
		erase: (*Region).eraseInFeed, search: (*Region).searchFeed, reset: (*Region).removeFeed, uses: (*Region).itemsInFeed, collect: (*Region).voidEvents,
	}, {
		// They are removed with the feed, except top_days, which the next fill corrects.
		name: "the top lists", tables: []string{"top_buckets", "top_lists", "top_sums", "top_days"}, migrates: true,
		anonymous: "they have only items and counts", collect: (*Region).unrank,
	}, {
		name: "the rows for other regions and stores", tables: []string{"likectl_changes"},
		erase: (*Region).awaitFollowers,
	}, {
		name: "the keys of recent changes", tables: []string{"likectl_recent_keys"},
		erase: (*Region).eraseRecentKeys,
	}, {
		// It is last, so that most instances have read the exact buckets by then.
		name: "the journal", tables: []string{"likectl_journal"},
		erase: (*Region).eraseInJournal,
	},
}

// each calls one function of every copy that has it, until one fails.
func each[A any](ctx context.Context, r *Region, arg A, pick func(derived) func(*Region, context.Context, A) error) error {
	for _, c := range all {
		if f := pick(c); f != nil {
			if err := f(r, ctx, arg); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
	}
	return nil
}

type userFunc = func(*Region, context.Context, likes.UserID) error

// BeforeErase must succeed before the first step of an erasure.
func (r *Region) BeforeErase(ctx context.Context, user likes.UserID) error {
	return each(ctx, r, user, func(c derived) userFunc { return c.beforeErase })
}

// Erase removes a user, whose rows are gone, from all copies. Call it again after an error: it does not wait for
// background jobs.
func (r *Region) Erase(ctx context.Context, user likes.UserID) error {
	return each(ctx, r, user, func(c derived) userFunc { return c.erase })
}

// Search returns [likes.ErrNotYet] if it finds a user whom Erase has removed.
func (r *Region) Search(ctx context.Context, user likes.UserID) error {
	return each(ctx, r, user, func(c derived) userFunc { return c.search })
}

// WalkItems visits the items whose text ids must stay.
func (r *Region) WalkItems(ctx context.Context, visit func(likes.ItemID)) error {
	return each(ctx, r, visit, func(c derived) func(*Region, context.Context, func(likes.ItemID)) error { return c.uses })
}

// Collect removes counts that are about to be deleted with their items' text ids. No server may be running.
func (r *Region) Collect(ctx context.Context, counts []store.Key) error {
	return each(ctx, r, counts, func(c derived) func(*Region, context.Context, []store.Key) error { return c.collect })
}

// Reset prepares the copies for a restored backup.
func (r *Region) Reset(ctx context.Context) (err error) {
	for _, c := range all {
		if c.reset != nil && err == nil {
			err = c.reset(r, ctx)
		}
	}
	return err
}

// Migrated returns the tables that a move to another SQL store copies.
func Migrated() []*tables.Table {
	return slices.DeleteFunc(tables.Migrated(), func(t *tables.Table) bool {
		return slices.ContainsFunc(all, func(c derived) bool { return !c.migrates && slices.Contains(c.tables, t.Name) })
	})
}
