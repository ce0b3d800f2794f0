package moderation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Retraction selects the reactions that are taken back.
type Retraction struct {
	User string `json:"user_id"`
	// AllUsers replaces User, and needs Items.
	AllUsers bool `json:"all_users,omitempty"`
	// Items, written as TYPE:ID, Counters and Since narrow the selection. Since leaves out reactions without a time.
	Items    []string  `json:"items,omitempty"`
	Counters []string  `json:"counters,omitempty"`
	Since    time.Time `json:"since,omitzero"`
	DryRun   bool      `json:"dry_run"`
	// After and AfterUser are the Next and NextUser of the previous step.
	After     store.Key    `json:"after,omitzero"`
	AfterUser likes.UserID `json:"after_user,omitempty"`
}

// Retracted is the result of one step of a retraction.
type Retracted struct {
	// Counters holds the number of reactions for each counter that had any.
	Counters map[string]int64 `json:"counters"`
	// Users holds, for [Retraction.AllUsers], the stored id of each reaction's user.
	Users []likes.UserID `json:"users,omitempty"`
	// MergedInto maps each selected item that was merged to the item whose reactions are taken back instead.
	MergedInto map[string]string `json:"merged_into,omitempty"`
	// Next is zero after the last step.
	Next     store.Key    `json:"next,omitzero"`
	NextUser likes.UserID `json:"next_user,omitempty"`
}

// Retract does one step, which reads at most one page of each counter. It is safe to repeat.
func (s Stores) Retract(ctx context.Context, r Retraction) (Retracted, error) {
	done := Retracted{Counters: map[string]int64{}, MergedInto: map[string]string{}}
	if len(r.Items) > likes.MaxRead {
		return done, likes.Errorf(likes.ErrInvalid, "%d items, want at most %d", len(r.Items), likes.MaxRead)
	}
	counters, err := s.selectedCounters(r.Counters)
	if err != nil {
		return done, err
	}
	items, err := s.selectedItems(ctx, r.Items, done.MergedInto)
	if err != nil {
		return done, err
	}

	step := s.unlikesOfUser
	if r.AllUsers {
		step = s.unlikesOfAll
	}
	unlikes, err := step(ctx, r, counters, items, &done)
	names := s.Types().Counters
	for _, m := range unlikes {
		done.Counters[names.Name(m.Edge.Counter)]++
	}
	if err != nil || r.DryRun {
		return done, err
	}

	for part := range slices.Chunk(unlikes, likes.MaxApply) {
		for _, result := range s.Apply(ctx, part) {
			err = cmp.Or(err, result.Err)
		}
	}
	return done, err
}

// unlikesOfUser returns the unlikes of one step for one user, and sets the step's end.
func (s Stores) unlikesOfUser(ctx context.Context, r Retraction, counters []likes.Counter, items []likes.Item, done *Retracted) (all []likes.Mutation, _ error) {
	user, err := s.parseUser(ctx, r.User)
	if err != nil {
		return nil, err
	}
	for _, c := range counters {
		if c < r.After.Counter || done.Next.Counter != 0 {
			continue
		}
		if len(r.Items) == 0 {
			if items, done.Next, err = s.nextItems(ctx, c, user, r.After); err != nil {
				return nil, err
			}
		}
		some, err := s.unlikes(ctx, c, user, items, r.Since)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

// unlikesOfAll is like [Stores.unlikesOfUser] for all users of the items. A step ends after the first likers that it finds.
func (s Stores) unlikesOfAll(ctx context.Context, r Retraction, counters []likes.Counter, items []likes.Item, done *Retracted) (all []likes.Mutation, _ error) {
	if len(items) == 0 || r.User != "" {
		return nil, likes.Errorf(likes.ErrInvalid, "all_users needs items, and excludes user_id")
	}
	keys := make([]store.Key, 0, len(counters)*len(items))
	for _, c := range counters {
		keys = append(keys, tables.Map(items, func(item likes.Item) store.Key { return store.Key{Counter: c, Item: item} })...)
	}
	slices.SortFunc(keys, store.Key.Compare)
	first, _ := slices.BinarySearchFunc(keys, r.After, store.Key.Compare)
	for _, k := range keys[first:] {
		if k != r.After {
			r.AfterUser = 0
		}
		page, err := s.Edges.Likers(ctx, k.Counter, k.Item, r.AfterUser, likes.MaxRead)
		for _, liker := range page {
			some, err := s.unlikes(ctx, k.Counter, liker.Edge.User, []likes.Item{k.Item}, r.Since)
			if err != nil {
				return nil, err
			}
			if done.Next, done.NextUser = k, liker.Edge.User; len(some) > 0 {
				all, done.Users = append(all, some...), append(done.Users, liker.Edge.User)
			}
		}
		if err != nil || len(page) > 0 {
			return all, err
		}
	}
	return nil, nil
}

// selectedCounters returns the named set counters (those with edges) in ascending order, or all of them if none is named.
func (s Stores) selectedCounters(texts []string) ([]likes.Counter, error) {
	names, counters := s.Types().Counters, make([]likes.Counter, len(texts))
	for i, text := range texts {
		var err error
		if counters[i], err = names.ParseSet(text); err != nil {
			return nil, likes.Errorf(likes.ErrInvalid, "counter: %w", err)
		}
	}
	if len(texts) == 0 {
		counters = names.Sets()
	}
	return slices.Compact(slices.Sorted(slices.Values(counters))), nil
}

// selectedItems returns the distinct items that now hold the reactions to the given ones, and fills mergedInto.
func (s Stores) selectedItems(ctx context.Context, texts []string, mergedInto map[string]string) (items []likes.Item, _ error) {
	for _, text := range texts {
		item, err := s.parseItem(ctx, text)
		if err != nil {
			return nil, err
		}
		paths, err := s.Merged(ctx, []likes.Item{item})
		if err != nil {
			return nil, err
		}
		if len(paths[item]) > 0 {
			if mergedInto[text], err = s.mergedInto(ctx, item); err != nil {
				return nil, err
			}
		}
		for _, holder := range append(paths[item], item) { // a merge may be unfinished
			if !slices.Contains(items, holder) {
				items = append(items, holder)
			}
		}
	}
	return items, nil
}

// nextItems returns a page of the items that the user has reacted to, and the position after it if it is full.
func (s Stores) nextItems(ctx context.Context, c likes.Counter, user likes.UserID, after store.Key) (items []likes.Item, next store.Key, err error) {
	if after.Counter != c {
		after = store.Key{}
	}
	page, err := s.Edges.LikedBy(ctx, c, user, after.Item, likes.MaxRead)
	if len(page) == likes.MaxRead {
		next = store.KeyOf(page[len(page)-1].Edge)
	}
	return tables.Map(page, func(m likes.Member) likes.Item { return m.Edge.Item }), next, err
}

// requestInstance is in the clocks of retractions. It may be any number that imports do not use.
const requestInstance = 1

// unlikes returns the replays that undo the user's reactions to the items. Each is stamped like a request, so that
// it wins over imports of earlier or postdated rows, and loses to anything that the user does later.
func (s Stores) unlikes(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, since time.Time) (ms []likes.Mutation, err error) {
	if len(items) == 0 {
		return nil, nil
	}
	now, registers := likes.ClockAt(time.Now(), requestInstance), make([]likes.Register, len(items))
	if err := s.Edges.Registers(ctx, c, user, items, registers); err != nil {
		return nil, err
	}
	for i, r := range registers {
		if r.Liked && (since.IsZero() || likes.Member{LikedAt: r.LikedAt}.Dated() && !r.LikedAt.Before(since)) {
			m := writerules.Vote{Counter: c, Register: r}.Undo(user, items[i])
			m.Cause, m.Fixed = likes.ByRetraction, min(max(now, likes.ClockAt(m.Fixed.Time(), requestInstance)), likes.MaxClock)
			ms = append(ms, m)
		}
	}
	return ms, nil
}

// parallelUsers lets the small steps of several users share a commit.
const parallelUsers = 4

// RetractAll runs all steps of a retraction for each of the users, and retries during a short outage. It calls stepped
// after each step, from several goroutines, with the user's index. For [Retraction.AllUsers], users is one empty id.
func RetractAll(ctx context.Context, m Moderator, users []string, selection Retraction, stepped func(user int, step Retracted)) error {
	all, running := errgroup.WithContext(ctx)
	all.SetLimit(parallelUsers)
	for i := 0; i < len(users) && running.Err() == nil; i++ {
		all.Go(func() error {
			r := selection
			r.User = users[i]
			for more := true; more; more = r.After.Counter != 0 {
				var step Retracted
				if err := retry.Do(running, func() (err error) { step, err = m.Retract(running, r); return err }); err != nil {
					return err
				}
				stepped(i, step)
				r.After, r.AfterUser = step.Next, step.NextUser
			}
			return nil
		})
	}
	return cmp.Or(all.Wait(), ctx.Err())
}
