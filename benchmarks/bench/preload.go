package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// preloaders is the number of batches that preload sends concurrently. Four are enough to keep the server busy.
const preloaders = 4

// preload stores c.Preload likes. Their users, items and timestamps are the same each time, so repeating a preload
// changes nothing.
func (c *Config) preload(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next, done atomic.Int64
	var work sync.WaitGroup
	for range preloaders {
		work.Go(func() {
			for {
				first := next.Add(likes.MaxApply) - likes.MaxApply
				if first >= c.Preload || ctx.Err() != nil {
					return
				}
				n := min(likes.MaxApply, c.Preload-first)
				if err := c.preloadBatch(ctx, first, n); err != nil {
					cancel(err)
					return
				}
				c.progress(done.Add(n), c.Preload)
			}
		})
	}
	work.Wait()
	return context.Cause(ctx)
}

func (c *Config) preloadBatch(ctx context.Context, first, n int64) error {
	ms := make([]likes.Mutation, n)
	for i := range ms {
		ms[i] = likes.Mutation{Op: likes.Set, Edge: c.edge(first + int64(i)), Fixed: likes.Clock(1+first+int64(i)) << 12}
		c.written.Like(int64(ms[i].Edge.Item.ID))
	}
	if err := c.resolve(ctx, ms); err != nil {
		return err
	}
	for range maxTries {
		left := ms[:0]
		var last error
		for i, r := range c.Admin.Apply(ctx, ms) {
			switch {
			case r.Err == nil:
			case errors.Is(r.Err, likes.ErrOverloaded), errors.Is(r.Err, likes.ErrUncertain):
				left, last = append(left, ms[i]), r.Err
			default:
				return r.Err
			}
		}
		if ms = left; len(ms) == 0 {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w (%w)", ctx.Err(), last)
		}
	}
	return fmt.Errorf("%d edges were refused %d times", len(ms), maxTries)
}

// resolve replaces the benchmark's user and item numbers in ms with the keys that the store uses for them.
func (c *Config) resolve(ctx context.Context, ms []likes.Mutation) error {
	users, items := make([]string, len(ms)), make([]string, len(ms))
	for i, m := range ms {
		users[i], items[i] = c.Naming().User(int64(m.Edge.User)), c.Naming().Item(int64(m.Edge.Item.ID))
	}
	userKeys, err := c.IDs.Parse(ctx, ids.Users, ids.Create, users...)
	if err != nil {
		return err
	}
	itemKeys, err := c.IDs.Parse(ctx, ids.Items, ids.Create, items...)
	for i := range itemKeys {
		ms[i].Edge.User, ms[i].Edge.Item.ID = likes.UserID(userKeys[i]), likes.ItemID(itemKeys[i])
	}
	return err
}

// maxTries is the maximum number of times that a batch is sent to an overloaded server.
const maxTries = 100

// edge returns the i-th edge to preload. The edges are distinct, and are spread evenly over users and items.
func (c *Config) edge(i int64) likes.Edge {
	users, items := c.Population.Users, c.Population.Items
	user := i % users
	item := (i/users + user*stride(items)) % items
	return likes.Edge{
		Counter: likes.Likes, User: likes.UserID(1 + user),
		Item: likes.Item{Type: c.ItemNumber, ID: likes.ItemID(1 + item)},
	}
}

// stride returns a step size that visits all items in a scattered order. The step is coprime with the number of items,
// and is about 0.618 times that number (the golden ratio).
func stride(items int64) int64 {
	step := max(1, items*618/1000)
	for gcd(step, items) != 1 {
		step++
	}
	return step
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
