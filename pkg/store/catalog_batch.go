package store

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

// This file describes batches of items, blocks and follows, and holds the rules for writing
// them that all stores share.

// CatalogTable is the kind of rows in a batch.
type CatalogTable string

// The tables to which a batch can be written.
const (
	ItemsTable   CatalogTable = "items"
	BlocksTable  CatalogTable = "blocks"
	FollowsTable CatalogTable = "follows"
	// Topics takes rows of Items, and writes only their topics.
	Topics CatalogTable = "topics"
)

// Actions returns the words for adding and for removing a block or a follow.
func (t CatalogTable) Actions() (add, remove string) {
	if t == BlocksTable {
		return "block", "unblock"
	}
	return "follow", "unfollow"
}

// CatalogRow is one change. For an item, a zero field keeps the stored value.
type CatalogRow struct {
	// Item is the item to change. In a block, it is the item that the user Target may not access.
	Item likes.Item `json:"item,omitzero"`
	// User is the owner, the blocker or the follower.
	User likes.UserID `json:"user,omitzero"`
	// Target is the user who is blocked or followed.
	Target     likes.UserID     `json:"target,omitzero"`
	Level      visibility.Level `json:"level,omitzero"`
	State      visibility.State `json:"state,omitzero"`
	HideCounts *bool            `json:"hide_counts,omitzero"`
	// Remove deletes the block or the follow.
	Remove bool `json:"remove,omitzero"`
	// Topic is the item's category, thread or community. A pointer to "" removes it.
	Topic *string `json:"topic,omitzero"`
	// Locked makes the item refuse new reactions, or take them again.
	Locked *bool `json:"locked,omitzero"`
}

// restricts reports whether the change may hide an item or its counts.
func (r CatalogRow) restricts() bool {
	hides := r.HideCounts != nil && *r.HideCounts
	return hides || r.Level > visibility.Public || r.State > visibility.Live
}

// NoWiderThan returns the row without the fields that would make a stored item or its counts more visible, or unlock it.
// Another owner is one of them: that user and their followers would see it, and the first owner's blocks would end.
func (r CatalogRow) NoWiderThan(stored visibility.Item) CatalogRow {
	if stored.Owner != 0 && r.User != stored.Owner {
		r.User = 0
	}
	if r.Level < stored.Level {
		r.Level = 0
	}
	if r.State < stored.State {
		r.State = 0
	}
	if stored.HideCounts && r.HideCounts != nil && !*r.HideCounts {
		r.HideCounts = nil
	}
	if stored.Locked && r.Locked != nil && !*r.Locked {
		r.Locked = nil
	}
	return r
}

// ItemChange returns a row of [ItemsTable] as a single change.
func (r CatalogRow) ItemChange() ItemChange {
	c := ItemChange{Item: r.Item, Level: r.Level, State: r.State, HideCounts: r.HideCounts, Locked: r.Locked}
	if r.User != 0 {
		c.Owner = &r.User
	}
	return c
}

// Block returns a row of [BlocksTable] as a single block.
func (r CatalogRow) Block() Block {
	return Block{Blocker: r.User, Item: r.Item, Blocked: r.Target}
}

// Follow returns a row of [FollowsTable] as a single follow.
func (r CatalogRow) Follow() Follow { return Follow{Follower: r.User, Followee: r.Target} }

// Check returns ErrInvalid unless the row can be written to the table.
func (t CatalogTable) Check(r CatalogRow) error {
	switch {
	case r.User != 0 && r.User == r.Target: // checked first: the errors below would show a text id's internal key
		action, _ := t.Actions()
		return likes.Errorf(likes.ErrInvalid, "both users are the same: nobody can %s themselves", action)
	case r.Topic != nil && CheckItemTopic(*r.Topic) != nil:
		return CheckItemTopic(*r.Topic)
	case (t == ItemsTable || t == Topics) && r.Target == 0 && !r.Remove:
		return r.ItemChange().Validate()
	case t == BlocksTable:
		return r.Block().Validate()
	case t == FollowsTable && r.Item == likes.Item{}:
		return r.Follow().Validate()
	default:
		return likes.Errorf(likes.ErrInvalid, "it is not a row of the table %q", t)
	}
}

// CatalogBatch is up to [likes.MaxApply] rows of one table. A later row overrides an earlier one.
type CatalogBatch struct {
	Table CatalogTable `json:"table"`
	Rows  []CatalogRow `json:"rows"`
	// NeverWiden applies [CatalogRow.NoWiderThan] to each item, atomically with its write. A service also leaves out
	// the rows that add a follow or lift a block.
	NeverWiden bool `json:"never_widen,omitzero"`
}

// Narrow returns the row to write over a stored item, and reports whether NeverWiden has changed it.
func (b CatalogBatch) Narrow(r CatalogRow, stored visibility.Item) (CatalogRow, bool) {
	if !b.NeverWiden {
		return r, false
	}
	narrowed := r.NoWiderThan(stored)
	return narrowed, narrowed != r
}

// CatalogResult is the outcome of a batch.
type CatalogResult struct {
	// Changed is the number of items, blocks or follows that differ from before the batch.
	Changed int `json:"changed"`
	// NotWidened is the number of rows that [CatalogBatch.NeverWiden] has kept from changing the store, wholly or in part.
	NotWidened int `json:"not_widened,omitzero"`
	// Erased holds the indexes of the rows that refer to an erased user. If such a row is a block or a follow, it is
	// skipped. If it is an item, the item is stored without an owner, because skipping the row would leave the item
	// public. If that user was merged, the item keeps its stored owner, to whom the merge gave it.
	Erased []int `json:"erased"`
	// Merged holds the indexes of the rows that would have revived a merged item, which stays deleted. Stores leave it empty.
	Merged []int `json:"merged,omitempty"`
}

// CatalogWriter stores batches.
type CatalogWriter interface {
	// WriteCatalog stores a batch in one transaction. It is idempotent, and its errors are those
	// of [store.Catalog] except ErrErased.
	WriteCatalog(ctx context.Context, b CatalogBatch) (CatalogResult, error)
}

// Fold validates the batch and returns one row per key. The rows are in key order, so that
// concurrent batches take their locks in the same order.
func (b CatalogBatch) Fold() ([]CatalogRow, error) {
	if err := likes.CheckApply(len(b.Rows)); err != nil {
		return nil, err
	}
	for i, r := range b.Rows {
		if err := b.Table.Check(r); err != nil {
			return nil, likes.Errorf(likes.ErrInvalid, "rows[%d]: %w", i, err)
		}
	}
	sorted := slices.SortedStableFunc(slices.Values(b.Rows), b.Table.compareKeys)
	rows := sorted[:0]
	for _, r := range sorted {
		if last := len(rows) - 1; last >= 0 && b.Table.compareKeys(rows[last], r) == 0 {
			old := rows[last]
			r, _ = b.Narrow(r, old.ItemChange().Over(visibility.Item{}))
			r.User, r.Level = cmp.Or(r.User, old.User), cmp.Or(r.Level, old.Level)
			r.State, r.HideCounts = cmp.Or(r.State, old.State), cmp.Or(r.HideCounts, old.HideCounts)
			r.Topic, r.Locked = cmp.Or(r.Topic, old.Topic), cmp.Or(r.Locked, old.Locked)
			rows = rows[:last]
		}
		rows = append(rows, r)
	}
	return rows, nil
}

func (t CatalogTable) compareKeys(a, b CatalogRow) int {
	byItem := cmp.Or(cmp.Compare(a.Item.Type, b.Item.Type), cmp.Compare(a.Item.ID, b.Item.ID))
	if t == ItemsTable || t == Topics {
		return byItem
	}
	return cmp.Or(byItem, cmp.Compare(a.User, b.User), cmp.Compare(a.Target, b.Target))
}

// Users returns the distinct users that the batch names.
func (b CatalogBatch) Users() []likes.UserID {
	users := make([]likes.UserID, 0, 2*len(b.Rows))
	for _, r := range b.Rows {
		users = append(users, r.User, r.Target)
	}
	slices.Sort(users)
	return slices.DeleteFunc(slices.Compact(users), func(u likes.UserID) bool { return u == 0 })
}

// Stores reports whether writing the row would store the id of one of the users.
func (r CatalogRow) Stores(users []likes.UserID) bool {
	return !r.Remove && (slices.Contains(users, r.User) || slices.Contains(users, r.Target))
}

// Result returns the result of the batch, given which of its users are erased.
func (b CatalogBatch) Result(changed int, erased []likes.UserID) CatalogResult {
	result := CatalogResult{Changed: changed, Erased: []int{}}
	for i, r := range b.Rows {
		if r.Stores(erased) {
			result.Erased = append(result.Erased, i)
		}
	}
	return result
}

// Invalidate drops the entries that the batch affects from g's cache. Call it even if the write failed, because the
// batch may still have been applied.
func (b CatalogBatch) Invalidate(g *visibility.Guard) {
	for _, r := range b.Rows {
		switch {
		case b.Table == BlocksTable && r.Item != likes.Item{}:
			g.ForgetItem(r.Item)
			g.ForgetUsers(r.Target)
		case b.Table == ItemsTable && r.restricts():
			g.ForgetRestricted(r.Item)
		case r.Item != likes.Item{}:
			g.ForgetItem(r.Item)
		case b.Table == BlocksTable:
			g.ForgetUsers(r.User, r.Target)
		default:
			g.ForgetUsers(r.User)
		}
	}
}
