package moderation

import (
	"context"
	"strings"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
	"likectl/pkg/store/sqlstore/tables"
)

// Item is the stored state of an item.
type Item struct {
	ItemType string `json:"item_type"`
	ItemID   string `json:"item_id"`
	// Registered is false for an item that the catalog lacks. Such an item has no owner, visibility or state.
	Registered   bool    `json:"registered"`
	OwnerID      *string `json:"owner_id"`
	Visibility   string  `json:"visibility,omitempty"`
	State        string  `json:"state,omitempty"`
	CountsHidden bool    `json:"counts_hidden"`
	Locked       bool    `json:"locked,omitempty"`
	Topic        string  `json:"topic,omitempty"`
	// MergedInto is the item that now has this item's likes, as TYPE:ID.
	MergedInto string      `json:"merged_into,omitempty"`
	Counters   []ItemCount `json:"counters"`
	// NoHistory says why the requested history is missing.
	NoHistory string `json:"no_history,omitempty"`
	Findings
}

// ItemCount is one of an item's counts.
type ItemCount struct {
	Counter string `json:"counter"`
	Count   int64  `json:"count"`
	// StartingTotal is the part of Count that was imported without edges.
	StartingTotal int64 `json:"starting_total,omitempty"`
	// Days is the history of a count that is not 0, oldest first.
	Days []Day `json:"days,omitempty"`
}

// Day is the part of a count that was added on one day, in UTC.
type Day struct {
	Date  string `json:"date"`
	Count int64  `json:"count"`
}

// LookUpItem describes an item. An unknown item has zero counts.
func (s Stores) LookUpItem(ctx context.Context, q Query) (found Item, err error) {
	if err := q.check(); err != nil {
		return found, err
	}
	item, err := s.parseItem(ctx, q.ID)
	if err != nil {
		return found, err
	}

	found.ItemType, found.ItemID, _ = strings.Cut(q.ID, ":")
	if err := s.readCatalog(ctx, item, &found); err != nil {
		return found, err
	}

	var withEdges []store.Key
	recent := newest{limit: q.Limit}
	for _, c := range s.shownCounters() {
		k := store.Key{Counter: c, Item: item}
		count, err := s.count(ctx, k)
		if err == nil && c.IsSet() {
			withEdges = append(withEdges, k)
			err = s.addLikers(ctx, k, &recent)
		}
		if err != nil {
			return found, err
		}
		if q.Days > 0 && count.Count != 0 && found.NoHistory == "" {
			count.Days, found.NoHistory = s.dailyCounts(ctx, k, q.Days)
		}
		found.Counters = append(found.Counters, count)
	}

	found.Findings, err = s.findings(ctx, recent, withEdges)
	return found, err
}

func (s Stores) readCatalog(ctx context.Context, item likes.Item, into *Item) (err error) {
	var facts [1]visibility.Facts
	if err := s.Catalog.Facts(ctx, visibility.Anonymous, []likes.Item{item}, facts[:]); err != nil || !facts[0].Known {
		return err
	}
	f := facts[0]
	into.Registered, into.Visibility, into.State, into.CountsHidden = true, f.Level.String(), f.State.String(), f.HideCounts
	into.Locked = f.Locked
	if f.Owner != 0 {
		names, err := s.names(ctx, ids.Users, int64(f.Owner))
		if err != nil {
			return err
		}
		into.OwnerID = new(names[int64(f.Owner)])
	}
	if into.Topic, err = s.Topic(ctx, item); err != nil {
		return err
	}
	into.MergedInto, err = s.mergedInto(ctx, item)
	return err
}

// mergedInto returns the item that now has an item's likes, as TYPE:ID, or "" if it was not merged.
func (s Stores) mergedInto(ctx context.Context, item likes.Item) (string, error) {
	paths, err := s.Merged(ctx, []likes.Item{item})
	if len(paths[item]) == 0 {
		return "", err
	}
	target := paths[item][len(paths[item])-1]
	names, err := s.names(ctx, ids.Items, int64(target.ID))
	return s.Types().Name(target.Type) + ":" + names[int64(target.ID)], err
}

func (s Stores) count(ctx context.Context, k store.Key) (ItemCount, error) {
	var own, start [1]store.CountRow
	err := s.Edges.Counts(ctx, k.Counter, []likes.Item{k.Item}, own[:])
	if tally := s.StartingTotals[k.Counter]; err == nil && tally != 0 {
		err = s.Edges.Counts(ctx, tally, []likes.Item{k.Item}, start[:])
	}
	return ItemCount{Counter: s.Types().Counters.Name(k.Counter), Count: own[0].N + start[0].N, StartingTotal: start[0].N}, err
}

// dailyCounts returns a counter's value for each of the last days. On failure it returns a reason instead of an error, since
// the rest of a look-up is useful without them.
func (s Stores) dailyCounts(ctx context.Context, k store.Key, days int) (_ []Day, whyNot string) {
	if s.History == nil {
		return nil, "it needs top.enabled"
	}
	counts, err := s.History(ctx, k, days)
	if err != nil {
		return nil, err.Error()
	}
	return tables.Map(counts, func(d toplists.DayCount) Day { return Day{d.Date.Format(time.DateOnly), d.Count} }), ""
}

func (s Stores) addLikers(ctx context.Context, k store.Key, to *newest) error {
	pages, err := listing.LatestLikers(ctx, s.Edges, k.Counter, []likes.Item{k.Item}, listing.Start(), to.limit)
	if err != nil {
		return err
	}
	to.add(pages[0])
	return nil
}
