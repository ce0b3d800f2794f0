package tiertest

import (
	"context"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Harness is how a tier plugs in.
type Harness struct {
	// Open returns a cluster of that many instances on empty stores; what it
	// opens it closes by tb.Cleanup.
	Open func(tb testing.TB, instances int) *Cluster
}

// Cluster is a tier in service: instances as separate processes would be, over
// one shared state. Functions that a tier has no use for are nil.
type Cluster struct {
	// Services are the instances, at least one.
	Services []likes.Service
	// Stripes is kafka.stripes from tier 4 on.
	Stripes int

	// Settle, if not nil, waits until every read reflects all acknowledged writes.
	Settle func(ctx context.Context) error

	// Restart stops an instance as a deployment would and returns its successor, which the suites use from then on. It
	// is nil for the in-memory service.
	Restart func(ctx context.Context, instance int) (likes.Service, error)

	// Faults are the ways to take a backend away.
	Faults []Fault

	// Auditor finds and repairs drift, and Drift makes some: it adds n to the
	// stored counter, which must exist. Nil for a tier without stored counters.
	Auditor store.Auditor
	Drift   func(ctx context.Context, k store.Key, n int64) error

	// Remote: the services are clients of an API, which carries neither replays
	// nor clocks nor versions of counts, and tells when a like began in listings
	// only. The checks that are about those are skipped, each by its name; the
	// others do without.
	Remote bool

	// Brief leaves out the rows of cases.tsv, which take most of the time of [Run].
	Brief bool

	next atomic.Int64
}

// Fault takes a backend away until it is ended.
type Fault struct {
	Name string
	// Start returns once the fault is in force; end returns once the backend
	// answers again.
	Start func(ctx context.Context) (end func(context.Context) error, err error)
}

// FaultOf builds a Fault from functions that stop and restore a server.
func FaultOf(tb testing.TB, name string, start, end func(testing.TB)) Fault {
	return Fault{Name: name, Start: func(context.Context) (func(context.Context) error, error) {
		start(tb)
		return func(context.Context) error { end(tb); return nil }, nil
	}}
}

// NameOf returns a unique name for a test run's topics and keys on a shared server.
func NameOf(tb testing.TB) string {
	h := fnv.New32a()
	_, _ = fmt.Fprint(h, tb.Name(), time.Now().UnixNano()) // never fails
	return fmt.Sprintf("%08x", h.Sum32())
}

// T is the part of [testing.TB] that the checks use, so that the tests of the
// suites can watch them fail.
type T interface {
	require.TestingT
	Helper()
	Context() context.Context
	Logf(format string, args ...any)
}

// env gives one check its own users and items on a shared cluster.
type env struct {
	T
	*Cluster
	contract likes.Contract
	// wait is the cluster's Settle, or a replacement while checks are interleaved.
	wait func(context.Context) error
}

func newEnv(t T, c *Cluster) *env {
	return &env{T: t, Cluster: c, contract: c.Services[0].Contract(), wait: c.Settle}
}

// any returns some instance.
func (e *env) any() likes.Service { return e.Services[rand.IntN(len(e.Services))] }

// item returns an item that nothing has touched.
func (e *env) item() likes.Item {
	return likes.Item{Type: 1, ID: likes.ItemID(1_000_000 + e.next.Add(1))}
}

// users returns users that have done nothing, by ascending id.
func (e *env) users(n int) []likes.UserID {
	last := e.next.Add(int64(n))
	us := make([]likes.UserID, n)
	for i := range us {
		us[i] = likes.UserID(last - int64(n) + 1 + int64(i))
	}
	return us
}

func (e *env) user() likes.UserID { return e.users(1)[0] }

// edge returns an edge that nothing has touched.
func (e *env) edge() likes.Edge {
	return likes.Edge{Counter: likes.Likes, Item: e.item(), User: e.user()}
}

// settleTimeout ends the suite if a broken cluster never settles.
const settleTimeout = time.Minute

// settled waits until all instances show everything acknowledged so far.
func (e *env) settled() error {
	if e.wait == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(e.Context(), settleTimeout)
	defer cancel()
	return e.wait(ctx)
}

// settle requires that the cluster settles.
func (e *env) settle() {
	e.Helper()
	require.NoError(e, e.settled())
}

// apply performs one mutation, and retries if a backend times out on a busy machine.
func (e *env) apply(s likes.Service, m likes.Mutation) (r likes.Result) {
	err := retry.Do(e.Context(), func() error {
		r = apply1(e.Context(), s, m)
		return r.Err
	})
	if err != nil {
		return likes.Result{Err: err}
	}
	return r
}

// do applies one mutation and requires that it succeeds.
func (e *env) do(s likes.Service, m likes.Mutation) likes.Result {
	e.Helper()
	r := e.apply(s, m)
	require.NoError(e, r.Err, "%v %v", m.Op, m.Edge)
	return r
}

// known is like do, but retries an Accepted result, which has no count or event version.
func (e *env) known(s likes.Service, m likes.Mutation) (r likes.Result) {
	e.Helper()
	require.NoError(e, retry.Do(e.Context(), func() error {
		if r = e.do(s, m); r.Outcome == likes.Accepted {
			return likes.Errorf(likes.ErrUnavailable, "%v of %v is accepted, and no more is known", m.Op, m.Edge)
		}
		return nil
	}))
	return r
}

func (e *env) like(g likes.Edge) likes.Result   { e.Helper(); return e.do(e.any(), set(g)) }
func (e *env) unlike(g likes.Edge) likes.Result { e.Helper(); return e.do(e.any(), clr(g)) }

// bulk applies many mutations in calls of the maximum size.
func (e *env) bulk(ms []likes.Mutation) []likes.Result {
	e.Helper()
	var all []likes.Result
	for from := 0; from < len(ms); from += likes.MaxApply {
		part := ms[from:min(from+likes.MaxApply, len(ms))]
		var rs []likes.Result
		require.NoError(e, retry.Do(e.Context(), func() error {
			rs = e.any().Apply(e.Context(), part)
			for i, r := range rs {
				if r.Err != nil {
					return fmt.Errorf("%v: %w", part[i].Edge, r.Err)
				}
			}
			return nil
		}))
		all = append(all, rs...)
	}
	return all
}

// count reads a settled count from some instance.
func (e *env) count(item likes.Item) likes.Count {
	e.Helper()
	return e.countOf(likes.Likes, item)
}

func (e *env) countOf(c likes.Counter, item likes.Item) likes.Count {
	e.Helper()
	got, err := ReadCounts(e.Context(), e.any(), c, item)
	require.NoError(e, err)
	return got[0]
}

// has reads one edge from some instance.
func (e *env) has(g likes.Edge) likes.Membership {
	e.Helper()
	got, err := ReadEdges(e.Context(), e.any(), g.Counter, g.User, g.Item)
	require.NoError(e, err)
	return got[0]
}

// began returns a like's time. It falls back to a listing, because cached memberships may lack the time.
func (e *env) began(g likes.Edge) time.Time {
	e.Helper()
	m := e.has(g)
	if !m.Liked || !m.LikedAt.IsZero() || e.contract.EdgeStaleness == 0 {
		return m.LikedAt
	}
	page, _, err := e.any().Likers(e.Context(), g.Counter, g.Item, "", likes.MaxPage)
	require.NoError(e, err)
	for _, m := range page {
		if m.Edge == g {
			return m.LikedAt
		}
	}
	require.Fail(e, "a liked edge is not listed", "%v", g)
	return time.Time{}
}

// likers walks all pages of an item's likers.
func (e *env) likers(item likes.Item, limit int) []likes.UserID {
	e.Helper()
	users, err := e.likersAt(e.any(), item, limit)
	require.NoError(e, err)
	return users
}

// likersAt lists the likers from one instance, with retries like apply.
func (e *env) likersAt(s likes.Service, item likes.Item, limit int) (users []likes.UserID, err error) {
	err = retry.Do(e.Context(), func() (err error) {
		users, err = walkLikers(e.Context(), s, item, limit)
		return err
	})
	return users, err
}

// exact requires that all instances and all views of an item agree on its
// likers: the count, the listing and the memberships.
func (e *env) exact(item likes.Item, liked []likes.UserID, others ...likes.UserID) {
	e.Helper()
	e.settle()
	require.Equal(e, int64(len(liked)), e.count(item).N, "count of %v", item)
	listed := e.likers(item, 100)
	require.ElementsMatch(e, liked, listed, "likers of %v", item)
	for some := range slices.Chunk(liked, 32) { // reads at the same time share their queries
		e.parallel(len(some), func(i int) error {
			got, err := ReadEdges(e.Context(), e.any(), likes.Likes, some[i], item)
			if err == nil && !got[0].Liked {
				err = fmt.Errorf("user %d does not like %v", some[i], item)
			}
			return err
		})
	}
	for _, u := range others {
		require.False(e, e.has(likes.Edge{Counter: likes.Likes, Item: item, User: u}).Liked, "user %d", u)
	}
}

// parallel runs n calls at the same time and requires that all succeed.
func (e *env) parallel(n int, call func(i int) error) {
	e.Helper()
	errs := make(chan error, n)
	start := make(chan struct{})
	for i := range n {
		go func() { <-start; errs <- call(i) }()
	}
	close(start)
	for range n {
		require.NoError(e, <-errs)
	}
}

func set(g likes.Edge) likes.Mutation { return likes.Mutation{Op: likes.Set, Edge: g} }
func clr(g likes.Edge) likes.Mutation { return likes.Mutation{Op: likes.Clear, Edge: g} }

func replay(op likes.Op, g likes.Edge, c likes.Clock) likes.Mutation {
	return likes.Mutation{Op: op, Edge: g, Fixed: c}
}

func edges(item likes.Item, users ...likes.UserID) []likes.Edge {
	gs := make([]likes.Edge, len(users))
	for i, u := range users {
		gs[i] = likes.Edge{Counter: likes.Likes, Item: item, User: u}
	}
	return gs
}

func mutations(of func(likes.Edge) likes.Mutation, gs ...likes.Edge) []likes.Mutation {
	ms := make([]likes.Mutation, len(gs))
	for i, g := range gs {
		ms[i] = of(g)
	}
	return ms
}

func apply1(ctx context.Context, s likes.Service, m likes.Mutation) likes.Result {
	rs := s.Apply(ctx, []likes.Mutation{m})
	if len(rs) != 1 {
		return likes.Result{Err: fmt.Errorf("%d results for one mutation", len(rs))}
	}
	return rs[0]
}

// maxPages bounds a walk that would never end.
const maxPages = 100_000

func walkLikers(ctx context.Context, s likes.Service, item likes.Item, limit int) ([]likes.UserID, error) {
	var all []likes.UserID
	var cur likes.Cursor
	for range maxPages {
		page, next, err := s.Likers(ctx, likes.Likes, item, cur, limit)
		if err != nil {
			return all, err
		}
		if len(page) > limit {
			return all, fmt.Errorf("a page of %d members, limit %d", len(page), limit)
		}
		for _, m := range page {
			if m.Edge.Item != item || m.Edge.Counter != likes.Likes {
				return all, fmt.Errorf("%v among the likers of %v", m.Edge, item)
			}
			all = append(all, m.Edge.User)
		}
		if next == "" {
			return all, nil
		}
		cur = next
	}
	return all, fmt.Errorf("no end after %d pages", maxPages)
}

// patience is the timeout for an expected condition.
const patience = time.Minute
