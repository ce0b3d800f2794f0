package moderation

import (
	"context"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// User is the stored state of a user. Its Findings compare the counts that the recent reactions belong to.
type User struct {
	UserID string `json:"user_id"`
	// State is active, erased, merged, or unknown for a text id that is not stored.
	State    string      `json:"state"`
	Counters []UserCount `json:"counters"`
	Findings
}

// UserCount holds a user's totals for one counter.
type UserCount struct {
	Counter string `json:"counter"`
	// Given includes reactions to hidden and deleted items. It is nil for a tally, which stores no users.
	Given *int64 `json:"given"`
	// Received is the sum of the counts of the user's live items.
	Received int64 `json:"received"`
}

// LookUpUser describes a user. An unknown user has zero counts.
func (s Stores) LookUpUser(ctx context.Context, q Query) (User, error) {
	found := User{UserID: q.ID, State: "active"}
	if err := q.check(); err != nil {
		return found, err
	}
	user, err := s.parseUser(ctx, q.ID)
	if err != nil {
		return found, err
	}

	erasure, erased, err := s.Erasure(ctx, user)
	switch {
	case err != nil:
		return found, err
	case s.IDs.Of(ids.Users) && user >= ids.FirstHandle:
		found.State = "unknown"
	case erasure.Merged:
		found.State = "merged"
	case erased:
		found.State = "erased"
	}

	totals, err := s.Catalog.Totals(ctx, user)
	if err != nil {
		return found, err
	}
	received := func(c likes.Counter) int64 { return totals.Received[c] + totals.ReceivedHidden[c] }
	recent := newest{limit: q.Limit}
	names := s.Types().Counters
	for _, c := range s.shownCounters() {
		count := UserCount{Counter: names.Name(c), Received: received(c) + received(s.StartingTotals[c])}
		if c.IsSet() {
			given, err := recent.scan(func(after likes.Edge) ([]likes.Member, error) {
				return s.Edges.LikedBy(ctx, c, user, after.Item, likes.MaxPage)
			})
			if err != nil {
				return found, err
			}
			count.Given = &given
		}
		found.Counters = append(found.Counters, count)
	}

	keys := tables.Map(recent.members, func(m likes.Member) store.Key { return store.KeyOf(m.Edge) })
	found.Findings, err = s.findings(ctx, recent, keys)
	return found, err
}
