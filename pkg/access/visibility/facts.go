package visibility

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/cache/capped"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
)

// RowQuery asks for rows of the catalog.
type RowQuery struct {
	Items []likes.Item
	// BlocksOf and FollowsOf are the users whose blocks and follows to read. Limit is the maximum number
	// of rows for each of them.
	BlocksOf, FollowsOf []likes.UserID
	Limit               int
}

// Tie is a block or a follow. For a block, User may be either the blocking or the blocked user. For a follow, User
// is the follower.
type Tie struct {
	User   likes.UserID
	Follow bool
	// Other is the other user's id if Type is 0, and otherwise the id of an item.
	Type  likes.ItemType
	Other int64
}

// RowSource reads items separately from blocks and follows. An item's row can then be cached once for all viewers, and
// a viewer's rows once for all items.
type RowSource interface {
	// CatalogRows returns the rows that exist, in any order.
	CatalogRows(ctx context.Context, q RowQuery) ([]Item, []Tie, error)
}

const (
	// maxTies limits the number of blocks or follows cached per user. If a user reaches the limit, that user's access
	// to each item is queried from Config.Source.
	maxTies = 2000
	// tiesPerEntry is the number of blocks or follows that take as much memory as one cache entry.
	tiesPerEntry = 8
)

// origin says when and where a cached value was read.
type origin struct {
	journal.Stamp
	// standby is true if the value came from a standby database. Such a value may lack changes that the journal has
	// already reported.
	standby bool
}

// itemKey holds an item's type and id. Unlike likes.Item, it has no struct padding, which makes it faster to hash.
type itemKey [2]int64

func keyOf(item likes.Item) itemKey { return itemKey{int64(item.Type), int64(item.ID)} }

func compareKeys(a, b itemKey) int { return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1])) }

type itemFacts struct {
	origin
	Facts
}

func (f itemFacts) pack() records.Facts {
	return records.Facts{
		Read: f.Pack(), Owner: f.Owner, Level: uint8(f.Level), State: uint8(f.State), Cached: true, Known: f.Known,
		HideCounts: f.HideCounts, Locked: f.Locked, Standby: f.standby,
	}
}

func unpack(p *records.Facts) itemFacts {
	return itemFacts{origin{p.Read.Stamp(), p.Standby}, Facts{Known: p.Known, Owner: p.Owner, Level: Level(p.Level), State: State(p.State), HideCounts: p.HideCounts, Locked: p.Locked}}
}

// ties are a user's blocks or follows.
type ties struct {
	origin
	others  []itemKey // the blocked or followed users and items, sorted; a user is stored as {0, id}
	tooMany bool
	hashed  bool // the ties came from the shared cache, so others holds hashes
}

// has reports whether t, the ties of the given subject, include a user or an item.
func (c *factCache) has(t *ties, of subject, other itemKey) bool {
	if len(t.others) == 0 {
		return false
	}
	if t.hashed {
		hash, _ := c.cfg.Sharing.hash(of.tiesKey(), other)
		other = hashedKey(hash)
	}
	_, ok := slices.BinarySearchFunc(t.others, other, compareKeys)
	return ok
}

// subject identifies the data to fetch: an item's row, a user's blocks, or a user's follows.
type subject struct {
	item    likes.Item
	user    likes.UserID
	follows bool
}

func (s subject) tiesKey() likes.UserID {
	if s.follows {
		return -s.user
	}
	return s.user
}

// fact is a cached item row, or a user's cached blocks or follows.
type fact struct {
	item itemFacts
	ties ties
	// unread means that the shared cache lacks the ties, and the database has yet to be asked.
	unread bool
	// err is set if no source has a usable answer.
	err error
}

// factCache caches each item's row once for all viewers. It caches each viewer's blocks and follows once for all items.
type factCache struct {
	cfg            Config
	reads, viewers *coalesce.Reader[subject, fact]

	items *records.Table

	mu   sync.RWMutex
	ties *capped.Map[likes.UserID, ties] // each user's blocks and follows, keyed by subject.tiesKey
}

func newFactCache(cfg Config, entries int) *factCache {
	const concurrency = 2
	c := &factCache{
		cfg: cfg, items: cfg.Records,
		ties: capped.New[likes.UserID](entries/2, func(t ties) int { return 1 + len(t.others)/tiesPerEntry }),
	}
	if c.items == nil {
		c.items = records.New(entries / 2)
	}
	c.reads = coalesce.New(concurrency, likes.MaxRead, c.readShared)
	c.viewers = coalesce.New(concurrency, likes.MaxRead, c.readAndShare).Pace(viewerPace)
	return c
}

// read fetches the requested items, blocks and follows with one statement, and caches them. The subjects must be distinct.
func (c *factCache) read(ctx context.Context, subjects []subject, out []fact) error {
	q := RowQuery{Limit: maxTies}
	for _, s := range subjects {
		switch {
		case s.user == 0:
			q.Items = append(q.Items, s.item)
		case s.follows:
			q.FollowsOf = append(q.FollowsOf, s.user)
		default:
			q.BlocksOf = append(q.BlocksOf, s.user)
		}
	}

	from := origin{Stamp: c.cfg.Journal.View().Stamp}
	var items []Item
	var tieRows []Tie
	complete := c.cfg.StandbyComplete()
	standby, hasStandby := c.cfg.Standby.(RowSource)
	err := withStandby(ctx, &c.cfg, c.cfg.Rows, standby, hasStandby, func(ctx context.Context, s RowSource, isStandby bool) (err error) {
		from.standby = isStandby
		items, tieRows, err = s.CatalogRows(ctx, q)
		return err
	})
	if err != nil {
		return err
	}

	assign(from, subjects, items, tieRows, out)
	if from.standby {
		for i, s := range subjects {
			out[i].err = checkReplicated(c.cfg.Journal, complete, s, out[i].item.Known)
		}
	}
	c.keep(from, subjects, out)
	return nil
}

// assign distributes rows among their subjects in out.
func assign(from origin, subjects []subject, items []Item, found []Tie, out []fact) {
	of := make(map[subject]*fact, len(subjects))
	for i, s := range subjects {
		of[s] = &out[i]
	}
	for _, i := range items {
		of[subject{item: i.Item}].item.Facts = i.Facts()
	}
	for _, t := range found {
		list := &of[subject{user: t.User, follows: t.Follow}].ties
		list.others = append(list.others, itemKey{int64(t.Type), t.Other})
	}
	for i := range out {
		t := &out[i].ties
		t.tooMany = len(t.others) >= maxTies
		if t.tooMany {
			t.others = nil
		}
		slices.SortFunc(t.others, compareKeys)
		t.origin, out[i].item.origin = from, from
	}
}

// keep caches the facts that assign has made.
func (c *factCache) keep(from origin, subjects []subject, out []fact) {
	view := c.cfg.Journal.View()
	for i, s := range subjects {
		if out[i].err != nil {
			continue
		}
		if s.user != 0 {
			c.mu.Lock()
			c.ties.Put(s.tiesKey(), out[i].ties)
			c.mu.Unlock()
			continue
		}
		p := c.items.Lock(s.item, 0)
		if view.Unchanged(from.Stamp, journal.OfItem(s.item)) { // under the lock, so that forget cannot be overtaken
			p.Make().Value.Facts = out[i].item.pack()
		}
		p.Unlock()
	}
}

// forget drops an item's row. Touch its bucket first.
func (c *factCache) forget(item likes.Item) {
	p := c.items.Lock(item, 0)
	defer p.Unlock()
	if s := p.Peek(); s != nil {
		s.Value.Facts = records.Facts{}
	}
}
