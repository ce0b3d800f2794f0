package visibility

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
)

// Pairs is a store that reads the facts of many viewers at once.
type Pairs interface {
	// FactsEach is [Source.Facts] with a viewer for each item.
	FactsEach(ctx context.Context, viewers []likes.UserID, items []likes.Item, out []Facts) error
}

// pairDecider decides from Pairs, or from the standby while that is down. It is nil if either cannot.
func (c Config) pairDecider() decider {
	standby, ok := c.Standby.(Pairs)
	if c.Pairs == nil || c.Standby != nil && !ok {
		return nil
	}
	return func(ctx context.Context, viewers []likes.UserID, items []likes.Item, out []Decision) error {
		users, facts := make([]likes.UserID, len(items)), make([]Facts, len(items))
		for i, viewer := range viewers {
			users[i] = max(viewer, Anonymous)
		}
		err := c.Do(ctx, func(ctx context.Context) error { return c.Pairs.FactsEach(ctx, users, items, facts) })
		if standby != nil && errors.Is(err, likes.ErrUnavailable) {
			err = c.StandbyDo(ctx, func(ctx context.Context) error { return standby.FactsEach(ctx, users, items, facts) })
		}
		if err != nil {
			return err
		}
		for i, f := range facts {
			out[i] = Decide(f, viewers[i], c.Registered)
		}
		return nil
	}
}

// parallel is how many viewers are asked about at once, without [Pairs].
const parallel = 4

// LookEach decides about items, each for a viewer of its own. Its error is
// ErrUnavailable.
func (g *Guard) LookEach(ctx context.Context, viewers []likes.UserID, items []likes.Item) (Decisions, error) {
	if g != nil && g.askEach != nil {
		return g.look(ctx, g.askEach, viewers, items)
	}
	if is, _ := g.restricted(ctx); is != restricted { // an error is that of Look, which asks again
		return is.all(len(items)), nil
	}
	at := make(map[likes.UserID][]int)
	for i, viewer := range viewers {
		at[viewer] = append(at[viewer], i)
	}
	out := make(Decisions, len(items))
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(parallel)
	for viewer, positions := range at {
		calls.Go(func() error {
			asked := make([]likes.Item, len(positions))
			for j, i := range positions {
				asked[j] = items[i]
			}
			found, err := g.Look(ctx, viewer, asked)
			for j, i := range positions {
				if err == nil {
					out[i] = found.At(j)
				}
			}
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		return nil, err
	}
	return out, nil
}
