package toplists

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// The list of an owner or a topic is computed from its items when it is read. Stored lists would multiply the worker's
// writes, would have to follow the catalog, and would name users.

// memberPage is the number of items that are ranked at once. Longer lists are left to [scans].
const memberPage = 500

func (q Query) filtered() bool { return q.Owner != 0 || q.Topic != "" }

func (l *Lists) readFiltered(ctx context.Context, q Query, p progress) (List, error) {
	if !l.scans.has(q) {
		ids, next, err := l.members(ctx, q, 0)
		if err != nil {
			return List{}, err
		}
		if next == 0 {
			best, err := l.rankMembers(ctx, q, p, ids)
			return listOf(best, q, p), err
		}
	} else if q.Owner != 0 { // a remembered list must not outlive its owner's erasure
		if left, err := l.Owners.Owned(ctx, q.Owner, likes.Item{Type: q.Type}, 1); err != nil || len(left) == 0 {
			return listOf(nil, q, p), err
		}
	}
	return l.scans.read(ctx, q, func(ctx context.Context) (List, error) { return l.scanMembers(ctx, q, p) })
}

// members returns a page of the items that pass the query's filters, and the start of the next page, or 0.
func (l *Lists) members(ctx context.Context, q Query, after likes.ItemID) (ids []likes.ItemID, next likes.ItemID, err error) {
	if from := (likes.Item{Type: q.Type, ID: after}); q.Owner == 0 {
		ids, err = l.Feed.Databases[0].InTopic(ctx, q.Topic, from, memberPage)
	} else {
		ids, err = l.owned(ctx, q.Owner, from)
	}
	if len(ids) == memberPage {
		next = ids[memberPage-1]
	}
	if err != nil || q.Owner == 0 || q.Topic == "" {
		return ids, next, err
	}
	rows, err := l.topics(ctx, q.Type, ids...)
	rows = slices.DeleteFunc(rows, func(r tables.Row) bool { return r.Bytes != q.Topic })
	return tables.Map(rows, func(r tables.Row) likes.ItemID { return tables.ItemTopics.ItemOf(r).ID }), next, err
}

func (l *Lists) topics(ctx context.Context, t likes.ItemType, ids ...likes.ItemID) ([]tables.Row, error) {
	keys := tables.Map(ids, func(id likes.ItemID) tables.Row { return tables.Row{N: [9]int64{int64(t), int64(id)}} })
	return l.Feed.Databases[0].Tables().Get(ctx, tables.ItemTopics, keys)
}

// Topic returns an item's topic, or "".
func (l *Lists) Topic(ctx context.Context, item likes.Item) (string, error) {
	rows, err := l.topics(ctx, item.Type, item.ID)
	if len(rows) == 0 {
		return "", err
	}
	return rows[0].Bytes, err
}

func (l *Lists) owned(ctx context.Context, owner likes.UserID, after likes.Item) (ids []likes.ItemID, _ error) {
	if l.Owners == nil {
		return nil, likes.Errorf(likes.ErrInvalid, "owner_id: this service has no lists by owner")
	}
	items, err := l.Owners.Owned(ctx, owner, after, memberPage)
	for _, item := range items {
		if item.Item.Type == after.Type {
			ids = append(ids, item.Item.ID)
		}
	}
	return ids, err
}

// member is an item of a filtered list. In a trending list, its rank is not its count.
type member struct {
	Item
	rank int64
}

func (a member) compare(b member) int { return Item{a.ID, a.rank}.Compare(Item{b.ID, b.rank}) }

func listOf(best []member, q Query, p progress) List {
	return List{tables.Map(best, func(m member) Item { return m.Item }), p.since(q.Window)}
}

// rankMembers returns the items that have a positive count, in order.
func (l *Lists) rankMembers(ctx context.Context, q Query, p progress, ids []likes.ItemID) (all []member, err error) {
	if q.Window < AllTime {
		var rows []tables.Row
		rows, err = l.Feed.Databases[0].Tables().Get(ctx, tables.TopSums, tables.Map(ids, sumsKey))
		all = tables.Map(rows, func(r tables.Row) member {
			s := decodeSums(r, p.Minute)[q.Board][q.Window]
			return member{Item{likes.ItemID(r.N[0]), s.count}, s.rank(q.Trending)}
		})
	} else {
		var items []Item
		items, err = l.Scores.count(q.Board, ids, func(keys []store.Key) ([]int64, error) { return l.counts(ctx, keys, q.Window, p.Day) })
		all = tables.Map(items, func(item Item) member { return member{item, item.Count} })
	}
	slices.SortFunc(all, member.compare)
	return slices.DeleteFunc(all, func(m member) bool { return m.Count <= 0 || m.rank <= 0 }), err
}

// scanMembers ranks any number of items. It leaves out deleted and hidden ones, which could crowd out the others.
func (l *Lists) scanMembers(ctx context.Context, q Query, p progress) (List, error) {
	var best []member
	for after := likes.ItemID(0); ; {
		ids, next, err := l.members(ctx, q, after)
		if err != nil {
			return List{}, err
		}
		page, err := l.rankMembers(ctx, q, p, ids)
		if err != nil {
			return List{}, err
		}
		page = slices.DeleteFunc(page, func(m member) bool { return len(best) == Depth && m.compare(best[Depth-1]) > 0 })
		gone, err := l.notLive(ctx, q.Board, tables.Map(page, func(m member) likes.ItemID { return m.ID }))
		best = append(best, slices.DeleteFunc(page, func(m member) bool { return gone[m.ID] })...)
		slices.SortFunc(best, member.compare)
		if best, after = best[:min(Depth, len(best))], next; err != nil || next == 0 {
			return listOf(best, q, p), err
		}
	}
}
