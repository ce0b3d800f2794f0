package moderation

import (
	"context"
	"slices"
	"strconv"
	"time"

	"likectl/pkg/changes/toplists"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
	"likectl/pkg/store/sqlstore/tables"
)

// These limits keep the look-up of a viral item or a bot from loading a live store for long.
const (
	// MaxScan is the number of edges that a look-up lists for each counter.
	MaxScan   = 100_000
	auditTime = 5 * time.Second
)

// Query names a user, or an item as TYPE:ID.
type Query struct {
	ID string `json:"id"`
	// Limit is the number of recent reactions to return.
	Limit int `json:"limit"`
	// Days, if not 0, asks for the history of an item.
	Days int `json:"days,omitempty"`
}

func (q Query) check() error {
	if q.Limit < 1 || q.Limit > likes.MaxRead {
		return likes.Errorf(likes.ErrInvalid, "limit is %d, want 1 to %d", q.Limit, likes.MaxRead)
	}
	if q.Days < 0 || q.Days > toplists.MaxDays {
		return likes.Errorf(likes.ErrInvalid, "days is %d, want 1 to %d", q.Days, toplists.MaxDays)
	}
	return nil
}

// Reaction is a standing like, save or vote.
type Reaction struct {
	UserID   string `json:"user_id"`
	ItemType string `json:"item_type"`
	ItemID   string `json:"item_id"`
	Counter  string `json:"counter"`
	// LikedAt is nil for a reaction that was imported without a time.
	LikedAt *time.Time `json:"liked_at"`
}

// Difference is a stored count that is not the number of its edges.
type Difference struct {
	ItemType string `json:"item_type"`
	ItemID   string `json:"item_id"`
	Counter  string `json:"counter"`
	Stored   int64  `json:"stored"`
	Edges    int64  `json:"edges"`
}

// Findings is the part of a look-up that items and users have in common.
type Findings struct {
	// Recent is sorted newest first.
	Recent []Reaction `json:"recent"`
	// Partial means that a counter has more than MaxScan edges, and that the rest was not read.
	Partial bool `json:"partial"`
	// CountsEqualEdges is nil if the comparison did not finish. Unchecked then says why.
	CountsEqualEdges *bool        `json:"counts_equal_edges"`
	Unchecked        string       `json:"unchecked,omitempty"`
	Differences      []Difference `json:"differences"`
}

// newest collects the latest edges of several listings.
type newest struct {
	limit   int
	members []likes.Member
	partial bool
}

func (n *newest) add(page []likes.Member) {
	n.members = append(n.members, page...)
	slices.SortFunc(n.members, listing.NewestThenUndated)
	n.members = n.members[:min(len(n.members), n.limit)]
}

// scan adds a listing, and returns how many edges it has read.
func (n *newest) scan(read func(after likes.Edge) ([]likes.Member, error)) (total int64, err error) {
	for after := (likes.Edge{}); ; {
		page, err := read(after)
		if err != nil || len(page) == 0 {
			return total, err
		}
		if total >= MaxScan {
			n.partial = true
			return total, nil
		}
		total, after = total+int64(len(page)), page[len(page)-1].Edge
		n.add(page)
	}
}

// findings names the recent edges, and compares the given counters with their edges.
func (s Stores) findings(ctx context.Context, recent newest, keys []store.Key) (Findings, error) {
	f := Findings{Recent: []Reaction{}, Partial: recent.partial, Differences: []Difference{}}
	types := s.Types()
	users, err := s.names(ctx, ids.Users, tables.Map(recent.members, func(m likes.Member) int64 { return int64(m.Edge.User) })...)
	if err != nil {
		return f, err
	}
	items, err := s.names(ctx, ids.Items, tables.Map(keys, func(k store.Key) int64 { return int64(k.Item.ID) })...)
	if err != nil {
		return f, err
	}

	for _, m := range recent.members {
		e := m.Edge
		r := Reaction{
			UserID:   users[int64(e.User)],
			ItemType: types.Name(e.Item.Type),
			ItemID:   items[int64(e.Item.ID)],
			Counter:  types.Counters.Name(e.Counter),
		}
		if m.Dated() {
			r.LikedAt = new(m.LikedAt.UTC())
		}
		f.Recent = append(f.Recent, r)
	}

	limited, cancel := context.WithTimeout(ctx, auditTime)
	defer cancel()
	slices.SortFunc(keys, store.Key.Compare)
	audit, err := s.Auditor.AuditItem(limited, keys)
	for _, d := range audit.Drifts {
		f.Differences = append(f.Differences, Difference{
			types.Name(d.Item.Type), items[int64(d.Item.ID)], types.Counters.Name(d.Counter), d.Stored, d.Edges,
		})
	}

	switch {
	case len(audit.Drifts) > 0, err == nil && len(audit.Busy) == 0:
		f.CountsEqualEdges = new(len(audit.Drifts) == 0)
	case err == nil:
		f.Unchecked = "writes kept changing a count"
	case limited.Err() != nil:
		f.Unchecked = "counting the edges took more than " + auditTime.String()
	default:
		f.Unchecked = err.Error()
	}
	return f, ctx.Err()
}

func (s Stores) names(ctx context.Context, kind ids.Kind, keys ...int64) (map[int64]string, error) {
	if s.IDs.Of(kind) && len(keys) > 0 {
		return s.IDs.Texts(ctx, keys)
	}
	names := make(map[int64]string, len(keys))
	for _, k := range keys {
		names[k] = strconv.FormatInt(k, 10)
	}
	return names, nil
}

// shownCounters leaves out the tallies of starting totals, which are shown as part of another counter.
func (s Stores) shownCounters() []likes.Counter {
	all := s.Types().Counters.All()
	for _, tally := range s.StartingTotals {
		all = slices.DeleteFunc(all, func(c likes.Counter) bool { return c == tally })
	}
	return all
}
