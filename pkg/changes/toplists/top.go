// Package toplists keeps the lists of the most liked and the trending items.
//
// A worker on one instance follows the change feed, and stores each list as a single row. The cost of reading a list
// thus does not depend on the number of items. The alternative, an index on the counts, would slow down every like.
//
// For a time window, items are ranked by the number of likes that were made in that window and have not been undone.
// The worker keeps these sums in memory. It also stores a count for each item and minute, called a bucket, so that
// it can expire old likes and recover after a restart.
//
// The worker also stores a count for each item and day. These rows are an item's history, and their sums are the long
// windows. For these windows and for all time, the worker tracks only the highest-ranked items. When any item changes,
// the worker reads its stored count and ranks it against them.
package toplists

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// Depth is the maximum number of items in a [List].
const Depth = 1000

// Window is the period that a list covers.
type Window int

// The windows. Month and Year are 30 and 365 days in UTC, of which today is the last.
const (
	Hour Window = iota
	Day
	Week
	AllTime
	Month
	Year
)

// minutes holds the length of each short window in minutes.
var minutes = [AllTime]int64{60, 24 * 60, 7 * 24 * 60}

// ParseWindow reads a window's name.
func ParseWindow(name string) (Window, bool) {
	i := slices.Index([]string{"1h", "24h", "7d", "all", "30d", "365d"}, name)
	return Window(i), i >= 0
}

// Board identifies a group of items that are ranked together.
type Board struct {
	// Counter is a stored counter, or a key of [Lists.Scores].
	Counter likes.Counter
	Type    likes.ItemType
}

// Query identifies a top list.
type Query struct {
	Board
	Window Window
	// Trending ranks recent likes higher: a like's weight halves each time it ages by a quarter of the window.
	// Only Hour, Day and Week have a trending list.
	Trending bool
	// Owner and Topic, if set, limit the list to the items that have them.
	Owner likes.UserID
	Topic string
}

func (q Query) id() int64 {
	id := int64(q.Counter)<<24 | int64(q.Type)<<8 | int64(q.Window)<<1
	if q.Trending {
		id++
	}
	return id
}

func queryOf(id int64) Query {
	return Query{Board: Board{likes.Counter(id >> 24), likes.ItemType(id >> 8)}, Window: Window(id >> 1 & 7), Trending: id&1 == 1}
}

// Item is an entry of a list.
type Item struct {
	ID    likes.ItemID
	Count int64
}

// Compare orders items by descending count, then by descending id.
func (a Item) Compare(b Item) int {
	return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(b.ID, a.ID))
}

// List holds up to [Depth] ranked items. They have not been filtered by visibility.
type List struct {
	Items []Item
	// Since is the start of the window; zero for AllTime.
	Since time.Time
}

// Lists reads and maintains the top lists.
type Lists struct {
	Feed *changes.Feed
	// Stores returns the stores to scan when the lists are built from scratch.
	Stores func(context.Context) (Stores, error)
	Now    func() time.Time
	// Scores are ranked like counters.
	Scores Scores
	// Owners is needed for [Query.Owner].
	Owners store.Owner
	// Registered treats items without a catalog row like deleted ones.
	Registered bool

	scans scans
}

// New returns top lists that are updated from a change feed.
func New(feed *changes.Feed, stores func(context.Context) (Stores, error)) *Lists {
	return &Lists{Feed: feed, Stores: stores, Now: time.Now}
}

func (l *Lists) minute() int64 { return l.Now().Unix() / 60 }

// counts reads stored counts for all time or for a long window.
func (l *Lists) counts(ctx context.Context, keys []store.Key, w Window, today int64) ([]int64, error) {
	if w == AllTime {
		return l.Feed.Counts(ctx, keys)
	}
	return l.Feed.Databases[0].SumDays(ctx, keys, w.firstDay(today), today)
}

// progress is the worker's saved state.
type progress struct {
	// Cursor is the worker's position in the change feed. It is zero until the initial scan has finished.
	Cursor changes.Cursor
	// Minute is when the stored lists were computed, in minutes since 1970. It is 0 if there are no lists yet.
	Minute int64
	// Rows is the last sequence number that was used in the id of a bucket row.
	Rows uint32
	// StartingTotals is the setting of [changes.Feed] under which the all-time lists were built.
	StartingTotals map[likes.Counter]likes.Counter `json:",omitempty"`
	// Crowded lists the boards that omit deleted and hidden items.
	Crowded []Board `json:",omitempty"`
	// Day is the last day of the long windows, or 0 if the daily counts do not match Cursor. The worker of an earlier
	// release does not keep them, and drops this field and the next.
	Day int64 `json:",omitempty"`
	// Scores is the setting under which the lists were built.
	Scores Scores `json:",omitempty"`
}

func (p progress) since(w Window) time.Time {
	switch {
	case w < AllTime:
		return time.Unix((p.Minute-minutes[w])*60, 0).UTC()
	case w > AllTime:
		return midnight(w.firstDay(p.Day))
	default:
		return time.Time{}
	}
}

// patience is how long a request waits for a list.
const patience = 2 * time.Second

// await returns the worker's state once it is ready.
func (l *Lists) await(ctx context.Context, ready func(progress) bool) (progress, error) {
	const polls = 20
	j, err := changes.LoadJob[progress](ctx, l.Feed, changes.TopJob)
	for tries := 0; err == nil && !ready(j.State); tries++ {
		if tries == polls || retry.Sleep(ctx, patience/polls) != nil {
			return progress{}, likes.Errorf(likes.ErrUnavailable, "%w", ErrFilling)
		}
		j, err = changes.LoadJob[progress](ctx, l.Feed, changes.TopJob)
	}
	return j.State, err
}

// Read returns a list. If the lists have not been built yet, it waits up to two seconds, which is enough for a new
// store. After that it returns [ErrFilling] or [ErrRanking].
func (l *Lists) Read(ctx context.Context, q Query) (List, error) {
	p, err := l.await(ctx, func(p progress) bool {
		return p.Minute != 0 && (p.Day != 0 || q.Window <= AllTime && !q.filtered()) && maps.Equal(p.Scores[q.Counter], l.Scores[q.Counter])
	})
	if err != nil {
		return List{}, err
	}
	if q.filtered() {
		return l.readFiltered(ctx, q, p)
	}
	data, err := outbox.Get(ctx, l.Feed.Databases[0], tables.TopLists, q.id())
	items := decodeRanking(data).items
	return List{items[:min(Depth, len(items))], p.since(q.Window)}, err
}

// ranking is a stored list.
type ranking struct {
	items []Item
	// floor is an upper bound for the items that are not in the list: none of them ranks higher. It is stored only
	// for all time and the long windows.
	floor Item
}

func (r ranking) encode() []byte {
	b := appendNumbers(nil, int64(r.floor.ID), r.floor.Count)
	for _, item := range r.items {
		b = appendNumbers(b, int64(item.ID), item.Count)
	}
	return b
}

func decodeRanking(data []byte) (r ranking) {
	for n := range slices.Chunk(numbers(data), 2) {
		r.items = append(r.items, Item{likes.ItemID(n[0]), n[1]})
	}
	if len(r.items) > 0 {
		r.floor, r.items = r.items[0], r.items[1:]
	}
	return r
}

func appendNumbers(b []byte, all ...int64) []byte {
	for _, n := range all {
		b = binary.AppendVarint(b, n)
	}
	return b
}

func numbers(b []byte) (all []int64) {
	for n, size := binary.Varint(b); size > 0; n, size = binary.Varint(b) {
		all, b = append(all, n), b[size:]
	}
	return all
}
