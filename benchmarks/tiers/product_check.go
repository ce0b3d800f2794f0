package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"likectl/benchmarks/runner"
	"likectl/pkg/retry"
)

// feedResponse is a response of /v1/reactions.
type feedResponse struct {
	Counts map[string]map[string]int64
	Mine   map[string][]string
}

// recount checks the API's responses against the reactions that were sent. It reads the counts of all items, and the
// feeds of 100 users. After a mismatch it waits and checks once more, because cached counts may be stale.
func (s *site) recount(ctx context.Context) error {
	if s.compare(ctx) == nil {
		return nil
	}
	const staleness = 3 * time.Second
	if err := retry.Sleep(ctx, staleness); err != nil {
		return err
	}
	return s.compare(ctx)
}

func (s *site) compare(ctx context.Context) error {
	least, most, own := map[reaction]int64{}, map[reaction]int64{}, map[int64][]int64{}
	for r, acknowledged := range s.sent {
		own[r.user] = append(own[r.user], r.item)
		r.user = 0
		if most[r]++; acknowledged {
			least[r]++
		}
	}
	check := func(user int64, token string, items []int64) error {
		var got feedResponse
		if err := s.call(ctx, http.MethodGet, string(s.appendPath(nil, feed, items)), token, "", &got); err != nil {
			return err
		}
		for _, item := range items {
			key := "post:" + s.Item(item)
			counts, shown := got.Counts[key]
			right := shown == (user == 0 || s.sees(user, item))
			for c := 0; shown && c < len(reactions); c++ {
				n, total, mine := counts[reactions[c]], reaction{0, item, c}, slices.Contains(got.Mine[key], reactions[c])
				acknowledged, sent := s.sent[reaction{user, item, c}]
				right = right && least[total] <= n && n <= most[total] && (mine == acknowledged || mine == sent)
			}
			if !right {
				return fmt.Errorf("%w: user %d gets %v and %v for item %d", runner.ErrWrong, user, counts, got.Mine[key], item)
			}
		}
		return nil
	}
	for first := int64(1); first <= s.of.Items; first += pageSize {
		items := consecutive(first)
		if err := check(0, s.Token, items[:]); err != nil {
			return err
		}
	}
	for user, popular := int64(1), consecutive(1); user <= s.of.Users; user += s.of.Users / 100 {
		if err := check(user, s.userTokens[user], slices.Concat(popular[:], own[user][:min(len(own[user]), pageSize)])); err != nil {
			return err
		}
	}
	return nil
}

func (s *site) sees(user, item int64) bool { return s.setup != product || s.of.Sees(user, item) }
