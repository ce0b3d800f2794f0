// Package itemmerge merges one item into another: the second gets the union of their likers, and
// the sum of their tallies. Every step can be repeated, so an interrupted merge is run again.
package itemmerge

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/visibility"
)

// Request says what to merge.
type Request struct {
	From   likes.Item `json:"from"`
	Into   likes.Item `json:"into"`
	DryRun bool       `json:"dry_run"`
}

// Moved is what a merge has done to one counter, or would do.
type Moved struct {
	Counter string `json:"counter"`
	// Added is what the second item gains. Both is the number of users who had both items.
	Added int64 `json:"added"`
	Both  int64 `json:"both"`
}

// Stores is what a merge works on.
type Stores struct {
	Edges   store.Edges
	Catalog store.Catalog
	// Apply applies replays, and SetTotal stores a starting total.
	Apply    func(context.Context, []likes.Mutation) []likes.Result
	SetTotal func(context.Context, store.StartingTotal) error
	// Settle is how long writes may still reach the stores after an item was deleted.
	Settle time.Duration
}

// Merge deletes the first item, so that it gets no more likes, and then moves what it has.
// ErrInvalid says that nothing was changed.
func (s Stores) Merge(ctx context.Context, r Request) (all []Moved, err error) {
	if err := s.check(ctx, r); err != nil {
		return nil, err
	}
	if !r.DryRun {
		if _, _, err := s.Catalog.PutItem(ctx, store.ItemChange{Item: r.From, State: visibility.Deleted}); err != nil {
			return nil, err
		}
		if err := retry.Sleep(ctx, s.Settle); err != nil {
			return nil, err
		}
	}
	for _, c := range likes.Counters() {
		moved, move := Moved{Counter: c.String()}, s.moveLikers
		if c.IsTally() {
			move = s.addTally
		}
		if err := move(ctx, c, r, &moved); err != nil {
			return all, fmt.Errorf("merge the %v: %w", c, err)
		}
		all = append(all, moved)
	}
	return all, nil
}

func (s Stores) check(ctx context.Context, r Request) error {
	if r.From.Validate() != nil || r.Into.Validate() != nil || r.From == r.Into {
		return likes.Errorf(likes.ErrInvalid, "a merge needs two different items")
	}
	var facts [1]visibility.Facts
	if err := s.Catalog.Facts(ctx, visibility.Anonymous, []likes.Item{r.Into}, facts[:]); err != nil {
		return err
	}
	if facts[0].State == visibility.Deleted {
		return likes.Errorf(likes.ErrInvalid, "the item to merge into is deleted, or has itself been merged; restore it with PUT /v1/items if it is the right one")
	}
	return nil
}

// addTally records the first item's tally as a starting total of the second, which counts once.
func (s Stores) addTally(ctx context.Context, c likes.Counter, r Request, moved *Moved) error {
	return retry.Do(ctx, func() error {
		var from [1]store.CountRow
		err := s.Edges.Counts(ctx, c, []likes.Item{r.From}, from[:])
		if moved.Added = from[0].N; err != nil || r.DryRun || moved.Added == 0 {
			return err
		}
		return s.SetTotal(ctx, store.StartingTotal{Key: store.Key{Counter: c, Item: r.Into}, N: moved.Added, From: r.From})
	})
}

func (s Stores) moveLikers(ctx context.Context, c likes.Counter, r Request, moved *Moved) error {
	for after := likes.UserID(0); ; {
		var page []likes.Member
		var registers [][2]likes.Register
		err := retry.Do(ctx, func() (err error) {
			if page, err = s.Edges.Likers(ctx, c, r.From, after, likes.MaxApply); err == nil {
				registers, err = s.registers(ctx, page, r)
			}
			return err
		})
		if err != nil || len(page) == 0 {
			return err
		}
		var sets, clears []likes.Mutation
		for i, m := range page {
			from, into := registers[i][0], registers[i][1]
			if !from.Liked {
				continue
			}
			if into.Liked {
				moved.Both++
			} else {
				moved.Added++
			}
			union := into.Union(from)
			sets = append(sets, likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: c, Item: r.Into, User: m.Edge.User}, Fixed: union.Clock, LikedAt: union.LikedAt})
			clears = append(clears, likes.Mutation{Op: likes.Clear, Edge: m.Edge, Fixed: from.Clock.Next()})
		}
		// A like is removed only once its copy is durable.
		for _, ms := range [][]likes.Mutation{sets, clears} {
			if err := s.replay(ctx, ms, r.DryRun); err != nil {
				return err
			}
		}
		after = page[len(page)-1].Edge.User
	}
}

// registers reads each liker's edges to both items.
func (s Stores) registers(ctx context.Context, page []likes.Member, r Request) ([][2]likes.Register, error) {
	const readers = 2 // it leaves the other connections to the service
	out := make([][2]likes.Register, len(page))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(readers)
	for i, m := range page {
		reads.Go(func() error {
			return s.Edges.Registers(ctx, m.Edge.Counter, m.Edge.User, []likes.Item{r.From, r.Into}, out[i][:])
		})
	}
	return out, reads.Wait()
}

func (s Stores) replay(ctx context.Context, ms []likes.Mutation, dryRun bool) error {
	if dryRun || len(ms) == 0 {
		return nil
	}
	return retry.Do(ctx, func() error {
		for _, result := range s.Apply(ctx, ms) {
			if result.Err != nil {
				return result.Err
			}
		}
		return nil
	})
}
