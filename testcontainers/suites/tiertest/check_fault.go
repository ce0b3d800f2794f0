package tiertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// faultWait limits calls to a backend that is down. It is long enough for the tier to report the outage.
const faultWait = 8 * time.Second

// outageCheck is a number of concurrent calls during an outage, and an optional check after it.
type outageCheck struct {
	calls  int
	during func(ctx context.Context, i int, s likes.Service) error
	after  func()
}

// checkOutages injects each fault once. The checks share it, because most of their time is spent waiting for timeouts.
func checkOutages(e *env) {
	for _, f := range e.Faults {
		all := []outageCheck{outageReads(e, f), outageLikes(e, f), outageUnlikes(e, f), outageViews(e, f), outageInvalid(e, f)}
		e.settle()
		e.under(f, func() {
			ctx, cancel := context.WithTimeout(e.Context(), faultWait)
			defer cancel()
			var calls []func() error
			for _, k := range all {
				for i := range k.calls {
					calls = append(calls, func() error { return k.during(ctx, i, e.Services[i%len(e.Services)]) })
				}
			}
			e.parallel(len(calls), func(i int) error { return calls[i]() })
		})
		for _, k := range all {
			if k.after != nil {
				k.after()
			}
		}
	}
}

// under runs the body while a fault is in force and returns when the backend
// answers again and all instances have noticed.
func (e *env) under(f Fault, body func()) {
	e.Helper()
	end, err := f.Start(e.Context())
	require.NoError(e, err, f.Name)
	ended := false
	defer func() { // also when the body fails: the next check needs the backend
		if !ended {
			_ = end(context.WithoutCancel(e.Context()))
		}
	}()
	body()
	ended = true
	require.NoError(e, end(e.Context()), f.Name)
	ctx, cancel := context.WithTimeout(e.Context(), patience)
	defer cancel()
	for _, s := range e.Services {
		g := e.edge()
		for {
			r := apply1(ctx, s, set(g))
			if r.Err == nil {
				break
			}
			require.NoError(e, ctx.Err(), "%s has ended, writes have not come back: %v", f.Name, r.Err)
		}
	}
	e.settle()
}

// outageReads checks that an unavailable store is an error for each entry, never 0 and never "not liked".
func outageReads(e *env, f Fault) outageCheck {
	g := e.edge()
	e.like(g)
	asked := []likes.Item{g.Item, e.item(), g.Item}
	during := func(ctx context.Context, _ int, s likes.Service) error {
		for i, c := range s.Counts(ctx, likes.Likes, asked, nil) {
			if c.Err == nil && c.Source != likes.FromStale && (c.N == 1) != (i != 1) {
				return fmt.Errorf("%s: count %d has no error, but the wrong value %d", f.Name, i, c.N)
			}
		}
		for i, m := range s.Has(ctx, likes.Likes, g.User, asked, nil) {
			if m.Err == nil && m.Liked != (i != 1) {
				return fmt.Errorf("%s: membership %d has no error, but the wrong value %v", f.Name, i, m.Liked)
			}
		}
		if users, err := walkLikers(ctx, s, g.Item, 10); err == nil && !slices.Equal(users, []likes.UserID{g.User}) {
			return fmt.Errorf("%s: the likers are %v, want %d", f.Name, users, g.User)
		}
		return nil
	}
	return outageCheck{len(e.Services), during, func() { require.Equal(e, int64(1), e.count(g.Item).N, f.Name) }}
}

// outageLikes checks that each like's error says truthfully whether it may have been applied.
func outageLikes(e *env, f Fault) outageCheck {
	item := e.item()
	gs := edges(item, e.users(40)...)
	rs := make([]likes.Result, len(gs))
	during := func(ctx context.Context, i int, s likes.Service) error {
		rs[i] = apply1(ctx, s, set(gs[i]))
		return nil
	}
	return outageCheck{len(gs), during, func() {
		for i, r := range rs {
			liked := e.has(gs[i]).Liked
			switch {
			case r.Err == nil:
				require.True(e, liked, "%s: acknowledged and lost", f.Name)
			case errors.Is(r.Err, likes.ErrUncertain):
			case errors.Is(r.Err, likes.ErrUnavailable), errors.Is(r.Err, likes.ErrOverloaded):
				require.False(e, liked, "%s: %v, and applied", f.Name, r.Err)
			default:
				require.NoError(e, r.Err, "%s: the error's kind does not say what happened", f.Name)
			}
		}
		require.Equal(e, int64(len(e.likers(item, 100))), e.count(item).N, f.Name)
	}}
}

// outageUnlikes checks that an acknowledged unlike takes effect everywhere, and a rejected one nowhere.
func outageUnlikes(e *env, f Fault) outageCheck {
	item := e.item()
	gs := edges(item, e.users(9)...)
	e.bulk(mutations(set, gs...))
	rs := make([]likes.Result, len(gs))
	during := func(ctx context.Context, i int, s likes.Service) error {
		g := gs[i]
		if rs[i] = apply1(ctx, s, clr(g)); rs[i].Err != nil {
			return nil //nolint:nilerr // it is checked after the outage
		}
		for _, at := range e.Services {
			if m := at.Has(ctx, g.Counter, g.User, []likes.Item{item}, []likes.Version{rs[i].Version})[0]; m.Err == nil && m.Liked {
				return fmt.Errorf("%s: still liked in a read with the unlike's version", f.Name)
			}
		}
		if m := s.Has(ctx, g.Counter, g.User, []likes.Item{item}, nil)[0]; m.Err == nil && m.Liked {
			return fmt.Errorf("%s: still liked on the instance that acknowledged the unlike", f.Name)
		}
		return nil
	}
	return outageCheck{len(gs), during, func() {
		left := 0
		for i, r := range rs {
			liked := e.has(gs[i]).Liked
			switch {
			case r.Err == nil:
				require.False(e, liked, "%s: unliked, and liked again", f.Name)
			case errors.Is(r.Err, likes.ErrUncertain):
			default:
				require.True(e, liked, "%s: %v, and unliked", f.Name, r.Err)
			}
			if liked {
				left++
			}
		}
		require.Equal(e, int64(left), e.count(item).N, f.Name)
	}}
}

// outageViews checks that a view with an uncertain outcome counts once when it is retried.
func outageViews(e *env, f Fault) outageCheck {
	item := e.item()
	ms := make([]likes.Mutation, 40)
	for i := range ms {
		ms[i] = view(item, e.event())
	}
	during := func(ctx context.Context, i int, s likes.Service) error {
		apply1(ctx, s, ms[i]) // any result is acceptable
		return nil
	}
	return outageCheck{len(ms), during, func() {
		for range 2 {
			e.bulk(ms)
			require.Equal(e, int64(len(ms)), e.views(item), f.Name)
		}
	}}
}

// outageInvalid checks that malformed arguments are rejected without calling a store.
func outageInvalid(e *env, f Fault) outageCheck {
	item := e.item()
	return outageCheck{calls: 1, during: func(ctx context.Context, _ int, s likes.Service) error {
		errs := []error{
			apply1(ctx, s, likes.Mutation{}).Err,
			s.Counts(ctx, likes.Likes, []likes.Item{{}}, nil)[0].Err,
			s.Has(ctx, likes.Likes, 1, []likes.Item{{}}, nil)[0].Err,
		}
		if !e.Remote { // a client leaves checking cursors to the server
			_, _, err := s.Likers(ctx, likes.Likes, item, "nonsense", 1)
			errs = append(errs, err)
		}
		if slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, likes.ErrInvalid) }) {
			return fmt.Errorf("%s: malformed calls returned %v, want ErrInvalid for each", f.Name, errs)
		}
		return nil
	}}
}
