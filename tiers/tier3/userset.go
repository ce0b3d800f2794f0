package tier3

import (
	"cmp"
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/tiers/internal/reactioncache"
)

// trustedSet is a user's cached set, with the trust that it had before it was read. A set is built from the databases alone,
// so it lacks the operations that are only in the log. For an item whose partitions lag, it stands in for the database, and
// recents are read too. The zero value has no set.
type trustedSet struct {
	reactioncache.Set
	read bool // whether it had to be read from the databases
	// trust is nil if the set is current for all items. Heartbeats and their progress are recent if they are after since.
	trust *trust
	since int64
	// settled has the items that this instance has not cached lately. It is empty if the spool or a version token may be newer
	// than the databases.
	settled localcache.RecentItems
}

func (t *trustedSet) allCurrent() bool { return t.Set != "" && t.trust == nil }

func (t *trustedSet) distrusts(item likes.Item) bool {
	g := t.trust.of(item)
	return !g.announced.Trusted || g.heard <= t.since
}

// current reports whether the set alone answers for an item.
func (t *trustedSet) current(item likes.Item) bool {
	if !t.Answers(item) {
		return false
	}
	if t.trust == nil {
		return true
	}
	return !t.distrusts(item) && t.trust.of(item).announced.AsOf > t.since
}

// skipsMemory reports whether an item is looked up in its database alone. A user without fingerprints needs the databases for
// every page, and memory would miss for nearly all of its edges.
func (t *trustedSet) skipsMemory(item likes.Item) bool { return t.IsMarker() && t.settled.Has(item) }

// provesAbsent reports whether a database's answer is enough to show that the user has never reacted.
func (t *trustedSet) provesAbsent(item likes.Item, stored *localcache.Answer[edge]) bool {
	return t.skipsMemory(item) && stored.Err == nil && stored.Value.Version == 0
}

// late reports whether the set has an item's stored edges, but those lag behind the log. It also returns their age.
func (t *trustedSet) late(item likes.Item) (asOf time.Time, late bool) {
	if !t.Answers(item) || t.trust == nil || t.distrusts(item) {
		return time.Time{}, false
	}
	applied := t.trust.of(item).announced.AsOf
	return time.UnixMicro(applied), applied <= t.since
}

// userSet returns the user's set, if it can be trusted for any of the items.
func (s *Service) userSet(ctx context.Context, user likes.UserID, items []likes.Item, strained bool) (set trustedSet) {
	t := s.currentTrust()
	if t == nil {
		return set
	}
	if !t.whole || !s.keepsUp(t.all) {
		set.trust = t
		set.since = s.latest().Add(-s.timing.blind).UnixMicro()
		items = slices.DeleteFunc(slices.Clone(items), set.distrusts)
		if len(items) == 0 || t.pendingSets.Has(s.setSlot(user)) {
			return trustedSet{}
		}
	}
	terms := reactioncache.Terms{Generation: t.generation, Partial: t.withoutDown, Strained: strained}
	set.Set, set.read = s.sets.Get(ctx, user, terms, items)
	return set
}

// setsWithoutDown lets new visitors have sets while a database is down. It leaves out only those databases for whose items t
// trusts no set anyway. It returns nil if there are none.
func (s *Service) setsWithoutDown(t *trust) *reactioncache.Partial {
	if s.Stripes > 0 {
		return nil
	}
	generation := t.generation
	var down []int
	for c, groups := range t.groups {
		trusted := slices.ContainsFunc(groups, func(g groupTrust) bool { return g.announced.Trusted })
		if !trusted && !s.isUp(c) {
			down = append(down, c)
			generation = generation.With(int64(c))
		}
	}
	if len(down) == 0 {
		return nil
	}
	if last := s.trust.Load(); last != nil && last.withoutDown != nil && last.withoutDown.Generation == generation {
		return last.withoutDown // loads share a statement only if this is the same
	}
	read := func(ctx context.Context, users []likes.UserID, limit int) []reactioncache.Edges {
		return s.readUserSetsExcept(ctx, down, users, limit)
	}
	return &reactioncache.Partial{Generation: generation, Read: read, Items: s.itemsExcept(down)}
}

// readUserSets reads the users' edges from all databases.
func (s *Service) readUserSets(ctx context.Context, users []likes.UserID, limit int) []reactioncache.Edges {
	if s.Stripes == 0 {
		return s.readUserSetsExcept(ctx, nil, users, limit)
	}
	return s.setsIn(s.anyDatabase(users[0])).Read(ctx, users, limit)
}

// anyDatabase chooses a database for a user, if possible one that is up. From tier 4 on each can answer for all items,
// since all use the same edge store and know the erased users.
func (s *Service) anyDatabase(user likes.UserID) int {
	database := shard.Stripe(user, len(s.Databases))
	for tries := 1; tries < len(s.Databases) && !s.isUp(database); tries++ {
		database = (database + 1) % len(s.Databases)
	}
	return database
}

func (s *Service) setsIn(database int) reactioncache.Database {
	guard := func(ctx context.Context, ask func(context.Context) error) error {
		return s.on(ctx, database, func(ctx context.Context, _ Store) error { return ask(ctx) })
	}
	return reactioncache.Database{Edges: s.Databases[database].Sets, Guard: guard, Others: len(s.Databases) - 1}
}

// itemsExcept returns a reader of a user's items in all other databases. Rows that a slot move has left behind do no harm.
func (s *Service) itemsExcept(except []int) func(context.Context, likes.UserID) ([]likes.Item, error) {
	var databases []reactioncache.Database
	for database := range s.Databases {
		if !slices.Contains(except, database) {
			databases = append(databases, s.setsIn(database))
		}
	}
	return s.lister.In(databases...)
}

func (s *Service) readUserSetsExcept(ctx context.Context, except []int, users []likes.UserID, limit int) []reactioncache.Edges {
	home := &s.slots.Map().Home
	parts := make([][]reactioncache.Edges, len(s.Databases))
	// One database is enough to show that a history is long, which saves most visits a statement in every other.
	first := s.anyDatabase(users[0])
	if !slices.Contains(except, first) {
		parts[first] = s.setsIn(first).Read(ctx, users, limit)
		if !slices.ContainsFunc(parts[first], func(e reactioncache.Edges) bool { return !e.Long }) {
			return parts[first]
		}
	}
	_ = s.each(func(database int) error { // each user has their own error
		if database != first && !slices.Contains(except, database) {
			parts[database] = s.setsIn(database).Read(ctx, users, limit)
		}
		return nil
	})
	all := make([]reactioncache.Edges, len(users))
	for database, part := range parts {
		for i, found := range part {
			if len(found.All) < limit { // a truncated result stays unfiltered, so that the caller sees that the limit was reached
				found.All = slices.DeleteFunc(found.All, func(e store.SlotEdge) bool { return home.Database(e.Item) != database })
			}
			all[i].All = append(all[i].All, found.All...)
			all[i].Long = all[i].Long || found.Long
			all[i].Err = cmp.Or(all[i].Err, found.Err)
		}
	}
	return all
}

// readWritten reads edges of one user. Unlike Store.Registers, it never misses a committed window.
func (s *Service) readWritten(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	at, parts := make([][]int, len(s.Databases)), make([]int, len(edges))
	for i, e := range edges {
		c := s.databaseOf(e.Item)
		at[c], parts[i] = append(at[c], i), s.partition(e)
	}
	storedEdges := func(c *Database, ctx context.Context, topic string, edges []likes.Edge, parts []int, out []store.EdgeAt) error {
		if c.EdgeStore != nil {
			return c.EdgeStore.StoredEdges(ctx, topic, edges, parts, out)
		}
		return c.EdgesAt(ctx, topic, edges, parts, out)
	}
	return s.each(func(c int) error {
		if len(at[c]) == 0 {
			return nil
		}
		rows := make([]store.EdgeAt, len(at[c]))
		err := readAt(ctx, s, c, localcache.Pick(edges, at[c]), localcache.Pick(parts, at[c]), rows, storedEdges,
			func(e likes.Edge) likes.Item { return e.Item }, func(r store.EdgeAt) likes.Epoch { return r.Count.Version.Epoch })
		for n, i := range at[c] {
			if out[i] = rows[n].Register; rows[n].Erased {
				return likes.ErasedError(edges[i].User)
			}
		}
		return err
	})
}

// inMemory returns an edge from its user's set or the in-process cache, whichever is newer. It reports
// false if the edge must be fetched.
func (s *Service) inMemory(e likes.Edge, set *trustedSet, now time.Time) (edge, bool) {
	if set.skipsMemory(e.Item) {
		return edge{}, false
	}
	v, fresh := s.edges.Fresh(e, now)
	if set.current(e.Item) {
		if stored := edgeOf(set.Register(e)); v.Version <= stored.Version && !v.erased {
			return stored, true
		}
	}
	return v, fresh
}
