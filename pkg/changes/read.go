package changes

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// Change is a like or an unlike, as consumers get it.
type Change struct {
	ID string `json:"id"`
	// EdgeID is the same in all changes of one user, item and counter.
	EdgeID string `json:"edge_id"`
	// UserID is nil once the user is erased or merged into another.
	UserID   *string `json:"user_id"`
	ItemID   string  `json:"item_id"`
	ItemType string  `json:"item_type"`
	Counter  string  `json:"counter"`
	Action   string  `json:"action"`
	// OwnerID and Count are the item's values at the time the change is read. Count is nil if it is hidden.
	OwnerID *string   `json:"owner_id"`
	Count   *int64    `json:"count"`
	Time    time.Time `json:"time"`
	Cause   string    `json:"cause"`
	// First says whether this is the user's first like of the item and counter. It is nil if that was not recorded.
	First *bool `json:"first,omitempty"`
	// Retracted marks an unlike that a moderator made.
	Retracted bool `json:"retracted,omitempty"`
}

// Page is the result of a read.
type Page struct {
	Changes    []Change `json:"changes"`
	NextCursor string   `json:"next_cursor"`
	// More is true if the feed continues after NextCursor.
	More bool `json:"more"`
}

// One read of the feed calls Scan at most maxScans times, for scanSize entries each. It may need many calls to fill a
// page, because it skips view events, which are in the feed only for the top lists.
const maxScans, scanSize = 100, 1000

// Read returns up to limit changes that follow the cursor. [Feed.ParseCursor] describes the valid cursors.
func (f *Feed) Read(ctx context.Context, cursor string, limit int) (Page, error) {
	return f.ReadFiltered(ctx, cursor, limit, nil)
}

// ReadFiltered is like [Feed.Read], but skips the changes that the filter does not select.
func (f *Feed) ReadFiltered(ctx context.Context, cursor string, limit int, only *Filter) (Page, error) {
	from, err := f.ParseCursor(ctx, cursor)
	if err != nil {
		return Page{}, err
	}
	b, err := f.read(ctx, from, limit, only)
	return Page{b.changes, b.next.String(), b.more}, err
}

type batch struct {
	changes []Change
	// entered has the time at which each change entered the feed.
	entered []time.Time
	next    Cursor
	more    bool
}

func (f *Feed) read(ctx context.Context, from Cursor, limit int, only *Filter) (b batch, err error) {
	var entries []served
	b = batch{changes: []Change{}, next: from, more: true}
	for n := 0; b.more && n < maxScans && len(entries) < limit; n++ {
		b.next, b.more, err = f.scan(ctx, b.next, scanSize, func(e served) bool {
			if e.Flipped() && only.selects(e.Entry) {
				entries = append(entries, e)
				b.entered = append(b.entered, e.entered)
			}
			return len(entries) < limit
		})
	}
	if err == nil && len(entries) > 0 {
		b.changes, err = f.describe(ctx, entries)
	}
	if lost := b.dropUnnamed(); lost > 0 {
		f.Log.Warn("changes were left out of the feed, because their items have lost their text ids; "+
			"`likectl reconcile --dry-run` says how to bring those back", "changes", lost)
	}
	return b, err
}

// dropUnnamed removes the changes whose item has no text id, and returns their number.
func (b *batch) dropUnnamed() int {
	all := *b
	b.changes = b.changes[:0]
	b.entered = b.entered[:0]
	for i, c := range all.changes {
		if c.ItemID != "" {
			b.changes = append(b.changes, c)
			b.entered = append(b.entered, all.entered[i])
		}
	}
	return len(all.changes) - len(b.changes)
}

// describe looks up the names, owners and counts of entries.
func (f *Feed) describe(ctx context.Context, entries []served) ([]Change, error) {
	keys := tables.Map(entries, func(e served) store.Key { return store.KeyOf(e.Edge) })
	slices.SortFunc(keys, store.Key.Compare)
	keys = slices.Compact(keys)
	items := tables.Map(keys, func(k store.Key) likes.Item { return k.Item })

	// Read each key's count, and its item's owner and visibility settings.
	counts, err := f.Counts(ctx, keys)
	facts := make([]visibility.Facts, len(keys))
	for i := 0; err == nil && i < len(items); i += likes.MaxRead {
		end := min(i+likes.MaxRead, len(items))
		err = f.Catalog.Facts(ctx, visibility.Anonymous, items[i:end], facts[i:end])
	}
	if err != nil {
		return nil, err
	}

	itemNames, err := f.names(ctx, ids.Items, tables.Map(items, func(i likes.Item) int64 { return int64(i.ID) }))
	if err != nil {
		return nil, err
	}
	owners := tables.Map(facts, func(f visibility.Facts) int64 { return int64(f.Owner) })
	userNames, err := f.userNames(ctx, append(tables.Map(entries, userOf), owners...))
	if err != nil {
		return nil, err
	}

	all := make([]Change, len(entries))
	hash := f.Hasher()
	for i, e := range entries {
		k, _ := slices.BinarySearchFunc(keys, store.KeyOf(e.Edge), store.Key.Compare)
		op := likes.Clear
		if e.After.Liked() {
			op = likes.Set
		}
		edge := fmt.Sprintf("%016x%016x", hash(outbox.Entry{Edge: store.CacheKeyOf(keys[k])}), hash(e.Entry))
		all[i] = Change{
			ID:        fmt.Sprintf("%s-%016x%d", edge, int64(e.Clock)^e.salt, op),
			EdgeID:    edge,
			UserID:    orNil(userNames[userOf(e)]),
			ItemID:    itemNames[int64(e.Item.ID)],
			ItemType:  f.Types.Name(e.Item.Type),
			Counter:   f.Types.Counters.Name(e.Counter),
			Action:    op.String(),
			OwnerID:   orNil(userNames[int64(facts[k].Owner)]),
			Time:      timeOf(e.Entry, e.entered),
			Cause:     e.Cause.String(),
			Retracted: e.Cause == likes.ByRetraction,
		}
		if e.Ordinal != 0 {
			all[i].First = new(e.Ordinal == outbox.FirstWrite)
		}
		if !facts[k].HideCounts {
			all[i].Count = &counts[k]
		}
	}
	return all, nil
}

// Counts returns the stored count of each key, including any imported starting total. The keys must be sorted.
func (f *Feed) Counts(ctx context.Context, keys []store.Key) ([]int64, error) {
	counts := make([]int64, len(keys))
	for from := 0; from < len(keys); {
		var items []likes.Item
		counter := keys[from].Counter
		for i := from; i < len(keys) && keys[i].Counter == counter && len(items) < likes.MaxRead; i++ {
			items = append(items, keys[i].Item)
		}
		for ; counter != 0; counter = f.StartingTotals[counter] {
			rows := make([]store.CountRow, len(items))
			if err := f.Edges.Counts(ctx, counter, items, rows); err != nil {
				return nil, err
			}
			for i, row := range rows {
				counts[from+i] += row.N
			}
		}
		from += len(items)
	}
	return counts, nil
}

func userOf(e served) int64 {
	if e.Anonymous {
		return 0
	}
	return int64(e.User)
}

// timeOf returns the time at which the user liked or unliked the item. If that is unknown, it returns
// its second argument.
func timeOf(e outbox.Entry, otherwise time.Time) time.Time {
	switch {
	case e.After.Liked() && likes.Member{LikedAt: e.After.Time()}.Dated():
		return e.After.Time()
	case !e.After.Liked() && e.Cause == likes.ByRequest:
		return e.Clock.Time()
	default:
		return otherwise
	}
}

func orNil(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// userNames returns the users' ids as text. It omits erased users, whose ids remain in the feed until
// the cleanup job anonymizes them.
func (f *Feed) userNames(ctx context.Context, users []int64) (map[int64]string, error) {
	distinct := map[int64]bool{}
	for _, u := range users {
		distinct[u] = true
	}
	delete(distinct, 0)
	kept, err := notErased(ctx, f.Databases[0], distinct)
	if err != nil {
		return nil, err
	}
	return f.names(ctx, ids.Users, slices.Collect(maps.Keys(kept)))
}

func (f *Feed) names(ctx context.Context, kind ids.Kind, keys []int64) (map[int64]string, error) {
	if f.IDs.Of(kind) {
		return f.IDs.Texts(ctx, keys)
	}
	names := make(map[int64]string, len(keys))
	for _, k := range keys {
		names[k] = strconv.FormatInt(k, 10)
	}
	return names, nil
}
