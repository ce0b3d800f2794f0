package page_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/retry"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/page"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
)

// server is one copy of a database, in virtual time.
type server struct {
	mu     sync.Mutex
	names  map[int64]ids.Entry
	items  map[likes.Item]visibility.Item
	blocks []visibility.Tie
	// requested and renewed count the items that statements have read.
	statements, requested, renewed int

	copied     time.Time
	down, hung atomic.Bool
	delay      atomic.Int64 // of the next statement
}

type inRequest struct{}

func (s *server) Complete() time.Time { return s.copied }

func (s *server) Usable() bool { return !s.down.Load() }

func (s *server) Preload(ctx context.Context, q store.PreloadQuery) (rows store.PreloadRows, _ error) {
	if err := retry.Sleep(ctx, time.Duration(s.delay.Swap(0))); err != nil {
		return rows, likes.ErrUnavailable
	}
	if s.hung.Load() {
		<-ctx.Done()
	}
	if s.down.Load() {
		return rows, likes.ErrUnavailable
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.statements++
	if ctx.Value(inRequest{}) != nil {
		s.requested += max(len(q.Names), len(q.Items), len(q.Counted))
	} else {
		s.renewed += len(q.Items)
	}
	for _, key := range q.Names {
		if e, ok := s.names[key]; ok {
			rows.Names = append(rows.Names, e)
		}
	}
	rows.Items, rows.Ties = s.catalog(q.RowQuery)
	return rows, nil
}

func (s *server) catalog(q visibility.RowQuery) (items []visibility.Item, ties []visibility.Tie) {
	for _, item := range q.Items {
		if row, ok := s.items[item]; ok {
			items = append(items, row)
		}
	}
	for _, block := range s.blocks {
		if slices.Contains(q.BlocksOf, block.User) {
			ties = append(ties, block)
		}
	}
	return items, ties
}

func (s *server) CatalogRows(ctx context.Context, q visibility.RowQuery) ([]visibility.Item, []visibility.Tie, error) {
	rows, err := s.Preload(ctx, store.PreloadQuery{RowQuery: q})
	return rows.Items, rows.Ties, err
}

func (s *server) Names(ctx context.Context, keys []int64) ([]ids.Entry, error) {
	rows, err := s.Preload(ctx, store.PreloadQuery{Names: keys})
	return rows.Names, err
}

func (s *server) AddNames(_ context.Context, entries []ids.Entry) (stored []ids.Entry, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		s.names[e.Key] = cmp.Or(s.names[e.Key], e)
		stored = append(stored, s.names[e.Key])
	}
	return stored, nil
}

func (*server) Restricts(context.Context) (bool, error) { return true, nil }

func (*server) Facts(context.Context, likes.UserID, []likes.Item, []visibility.Facts) error {
	return errors.ErrUnsupported
}

func (s *server) Restricted(context.Context, int) (*visibility.Restricted, error) {
	if s.down.Load() {
		return nil, likes.ErrUnavailable
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	list := &visibility.Restricted{Barred: []likes.UserID{}}
	for _, block := range s.blocks {
		if block.Type == 0 {
			list.Users = append(list.Users, block.User, likes.UserID(block.Other))
			continue
		}
		list.Barred = append(list.Barred, block.User)
		list.Items = append(list.Items, likes.Item{Type: block.Type, ID: likes.ItemID(block.Other)})
	}
	for item, row := range s.items {
		if row.Locked || row.Level != visibility.Public {
			list.Items = append(list.Items, item)
		}
		if slices.Contains(list.Users, row.Owner) {
			list.Owned = append(list.Owned, item)
		}
	}
	return list, nil
}

func (s *server) journal(context.Context) ([]journal.Bucket, error) {
	if s.down.Load() {
		return nil, likes.ErrUnavailable
	}
	return nil, nil
}

// copyFrom gives s the rows that another server has now.
func (s *server) copyFrom(other *server) {
	s.copied = time.Now()
	s.names = maps.Clone(other.names)
	s.items = maps.Clone(other.items)
	s.blocks = slices.Clone(other.blocks)
}

// tier keeps counts in the records, as the tiers do. All counts are 0, and nobody has reacted.
type tier struct {
	likes.Service
	localcache.ChangeLog
	counts *localcache.Counts
	// missed counts the reads that the records did not answer.
	missed int
	before func()
}

func (s *tier) LocalCache() (*localcache.Counts, int64) { return s.counts, 1 }

func (*tier) Changes(context.Context, string) ([]store.Key, string, bool, error) {
	return nil, "", true, nil
}

func (s *tier) ExpectCounts(q *store.PreloadQuery) func() {
	began := time.Now()
	return func() {
		for _, c := range q.Counted {
			for n, v := range c.Values {
				s.counts.Load(store.Key{Counter: q.Counters[n], Item: c.Item}, localcache.Count{CacheValue: v}, began)
			}
		}
	}
}

func (s *tier) CountsFrom(_ context.Context, copies *localcache.Copies, counters []likes.Counter, items []likes.Item, _ []likes.Version, out []likes.Count) {
	if s.before != nil {
		s.before()
	}
	missing, _ := s.counts.Serve(copies, 1, counters, items, func(int, store.Key, *localcache.Count) bool { return true })
	s.missed += len(missing)
	clear(out)
}

func (*tier) PageCounts(context.Context, []likes.Counter, []likes.Item, []likes.Version, []likes.Count) {
	panic("CountsFrom replaces it")
}

func (*tier) PageHas(_ context.Context, _ []likes.Counter, _ likes.UserID, _ []likes.Item, _ []likes.Version, out []likes.Membership) {
	clear(out)
}

type options struct{ replica, collide, registered, journaled, onlyBlocks bool }

// instance has the caches of a server. The second database has the items of type 2.
type instance struct {
	t                        *testing.T
	primary, replica, second server
	tier                     tier
	follower                 *journal.Follower
	guard                    *visibility.Guard
	names, creator           *ids.Dictionary
	loader                   *page.Loader
	itemType                 likes.ItemType
}

const (
	requestTimeout = 5 * time.Second
	staleFor       = 5 * time.Minute
)

func onInstance(t *testing.T, o options, f func(*instance)) {
	bubbletest.Run(t, func(t *testing.T) {
		recent, err := localcache.New[store.Key](localcache.Config{Entries: 1000, Fresh: time.Second}, localcache.OlderCount)
		require.NoError(t, err)
		in := &instance{t: t, follower: journal.New(), tier: tier{counts: localcache.NewCounts(recent, 10_000)}, itemType: 1}
		table := in.tier.counts.Records()
		c := ids.Config{Store: &in.primary, Copy: &in.primary, Secret: func() [16]byte { return [16]byte{1} }, Collide: o.collide, Absent: time.Second}
		in.creator, err = ids.Start(c)
		require.NoError(t, err)
		c.Journal, c.Records = in.follower, table
		in.names, err = ids.Start(c)
		require.NoError(t, err)
		in.stock()

		home := func(item likes.Item) int { return int(item.Type / 2) }
		sight := visibility.Config{
			Source: &in.primary, Rows: &in.primary, Journal: in.follower, Home: home, Registered: o.registered,
			Cache: time.Second, Stale: staleFor, MaxEntries: 1000, Records: table,
		}
		if o.onlyBlocks { // the full list is too long, or not there yet
			sight.Source = struct{ visibility.Source }{&in.primary}
			sight.Blocking = in.primary.Restricted
		}
		in.guard, err = visibility.New(sight)
		require.NoError(t, err)
		sources := []preload.Database{{Primary: &in.primary, Breaker: breaker.Trusted{}}, {Primary: &in.second}}
		if o.replica {
			sources[0].Replica = &in.replica
		}
		reader := preload.New(preload.Config{
			Sources: sources, Home: home, Timeout: requestTimeout, Journaled: func() bool { return o.journaled },
			Names: in.names, Guard: in.guard, Counts: &in.tier, Records: table,
		})
		codec := ids.Codec{Text: ids.Text{Users: true, Items: true}, Resolver: in.names}
		in.loader = page.New(page.Config{Service: &in.tier, IDs: codec, Guard: in.guard, Records: reader})

		ctx, stop := context.WithCancel(t.Context())
		var background sync.WaitGroup
		defer func() {
			stop()
			background.Wait()
			require.NoError(t, errors.Join(in.names.Close(t.Context()), in.creator.Close(t.Context())))
		}()
		background.Go(func() { reader.Renew(ctx) })
		background.Go(func() { in.guard.Watch(ctx) })
		background.Go(func() {
			in.follower.FollowAll(ctx, []journal.Reader{in.primary.journal, in.second.journal}, time.Second, slog.New(slog.DiscardHandler))
		})
		in.pass(time.Minute)
		f(in)
	})
}

func (in *instance) key(kind ids.Kind, text string) int64 {
	keys, err := in.creator.Keys(in.t.Context(), []ids.Name{{Kind: kind, Text: text}}, ids.Create)
	require.NoError(in.t, err)
	return keys[0]
}

func (in *instance) user(text string) likes.UserID { return likes.UserID(in.key(ids.Users, text)) }

func (in *instance) item(text string) likes.Item {
	return likes.Item{Type: 1, ID: likes.ItemID(in.key(ids.Items, text))}
}

func (in *instance) put(text, owner string, level visibility.Level) {
	row := visibility.Item{Item: in.item(text), Owner: in.user(owner), Level: level, State: visibility.Live, Locked: text == "locked"}
	in.primary.mu.Lock()
	defer in.primary.mu.Unlock()
	in.primary.items[row.Item] = row
}

// mixed names an item of each kind. The user "blocked" may not see "grumpy's", nor "barred" the item "club".
var mixed = []string{"public", "locked", "private", "grumpy's", "club"}

func numbered(first int) (texts []string) {
	for n := range 10 {
		texts = append(texts, strconv.Itoa(first+n))
	}
	return texts
}

func (in *instance) stock() {
	in.primary.names = map[int64]ids.Entry{}
	in.primary.items = map[likes.Item]visibility.Item{}
	for _, text := range slices.Concat(numbered(0), numbered(10), mixed) {
		in.put(text, "author of "+text, visibility.Public)
	}
	in.put("private", "author", visibility.Private)
	in.put("grumpy's", "grumpy", visibility.Public)
	in.user("visitor")
	in.primary.blocks = []visibility.Tie{
		{User: in.user("blocked"), Other: int64(in.user("grumpy"))},
		{User: in.user("barred"), Type: 1, Other: int64(in.item("club").ID)},
	}
	in.replica.copyFrom(&in.primary)
}

func (in *instance) pass(d time.Duration) {
	time.Sleep(d)
	in.tier.counts.Poll(in.t.Context(), &in.tier, 1, time.Now())
	time.Sleep(time.Millisecond)
}

// work returns the primary's numbers of statements, and of items that requests and renewals have read.
func (in *instance) work() (statements, requested, renewed int) {
	in.primary.mu.Lock()
	defer in.primary.mu.Unlock()
	return in.primary.statements, in.primary.requested, in.primary.renewed
}

// read reads a feed. The viewer "" is anonymous.
func (in *instance) read(viewer string, items ...string) *page.Page {
	counters := []likes.Counter{likes.Likes}
	r := page.Request{Texts: &ids.Known{{}, {}}, Counters: counters, Cached: counters}
	if viewer != "" {
		r.Viewer, r.Own = likes.UserID(ids.Handle(viewer)), counters
		r.Texts[ids.Users][int64(r.Viewer)] = viewer
	}
	for _, text := range items {
		r.Texts[ids.Items][ids.Handle(text)] = text
		r.Items = append(r.Items, likes.Item{Type: in.itemType, ID: likes.ItemID(ids.Handle(text))})
	}
	p := new(page.Page)
	in.loader.Read(context.WithValue(in.t.Context(), inRequest{}, true), p, r)
	return p
}

// sees requires a word for each item of a feed, and "stale" at the end if it is. "counts" is an item without own reactions.
func (in *instance) sees(want, viewer string, items ...string) {
	in.t.Helper()
	p := in.read(viewer, items...)
	var words []string
	for _, item := range p.Items {
		switch {
		case errors.Is(item.Err, likes.ErrNotFound):
			words = append(words, "404")
		case item.Err != nil:
			require.ErrorIs(in.t, item.Err, likes.ErrUnavailable)
			words = append(words, "503")
		case item.Locked:
			words = append(words, "locked")
		case item.OwnErr != nil:
			words = append(words, "counts")
		default:
			words = append(words, "whole")
		}
	}
	if p.Stale {
		words = append(words, "stale")
	}
	require.Equal(in.t, want, strings.Join(words, " "), "viewer %q", viewer)
}

// fail takes a server down for longer than cached rows are current.
func (in *instance) fail(s *server) {
	s.down.Store(true)
	in.pass(2 * time.Second)
}
