package tier5_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/tiers"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		// pgx closes a broken connection in the background, for up to 15 s.
		goleak.IgnoreAnyFunction("github.com/jackc/pgx/v5/pgconn.(*PgConn).asyncClose.func1"))
}

// patience is how long a state that must come may take. It covers the start of a JVM on a busy machine.
const patience = 5 * time.Minute

var (
	quiet = slog.New(slog.DiscardHandler)
	names = []string{"us-west", "eu-west", "ap-south"}
)

// instance is a tier that runs in the test's own process.
type instance struct {
	*tiers.Tier
	stores     tiers.Stores
	opened     lifecycle.Stack
	heartbeats tiertest.Heartbeats
}

func newInstance(tb testing.TB) *instance {
	n := &instance{}
	tb.Cleanup(func() { require.NoError(tb, n.opened.Close(context.Background(), quiet)) })
	return n
}

// keep has something that was just opened closed with the instance.
func (n *instance) keep(tb testing.TB, closeIt func() error, err error) {
	tb.Helper()
	require.NoError(tb, err)
	n.opened.Push("store", func(context.Context) error { return closeIt() })
}

// serve starts the tier over the instance's stores.
func (n *instance) serve(tb testing.TB, cfg config.Config) {
	tb.Helper()
	ctx := context.WithoutCancel(tb.Context())
	var err error
	o := tiers.Options{Serve: true, Log: quiet}
	o.Hooks.Instance.Watched = n.heartbeats.Watched
	n.Tier, err = tiers.Open(ctx, cfg, n.stores, o)
	require.NoError(tb, err)
	n.opened.Push("tier", n.Close)
	steps, err := breaker.StartMonitor(ctx, breaker.MonitorConfig{Settle: breaker.Settle, Log: quiet}, n.Backends...)
	require.NoError(tb, err)
	n.opened.Push("ladder", steps.Close)
}

// settle waits until the instances' logs are counted, in the registers and in the cache, and no
// in-process cache has an older value that is still fresh.
func settle(ctx context.Context, all ...*instance) error {
	wait := func(check func(*instance) error) error {
		return fleet.Until(ctx, patience, func() error { return errors.Join(tables.Map(all, check)...) })
	}
	if err := wait(func(n *instance) error { return tiertest.Applied(ctx, n.Tier, &n.stores) }); err != nil {
		return err
	}
	applied := time.Now()
	if err := wait(func(n *instance) error { return n.heartbeats.Cover(applied) }); err != nil {
		return err
	}
	for _, n := range all {
		if err := fleet.Until(ctx, patience, func() error { _, err := n.Flush(ctx); return err }); err != nil {
			return err
		}
	}
	return retry.Sleep(ctx, 50*time.Millisecond)
}

// apply repeats the operations that a busy machine refuses or leaves uncertain, as a client would.
func apply(ctx context.Context, s likes.Service, ms ...likes.Mutation) ([]likes.Result, error) {
	out, left := make([]likes.Result, len(ms)), make([]int, len(ms))
	for i := range left {
		left[i] = i
	}
	var final error
	err := fleet.Until(ctx, patience, func() (err error) {
		some, again := make([]likes.Mutation, len(left)), []int(nil)
		for n, i := range left {
			some[n] = ms[i]
		}
		for n, r := range s.Apply(ctx, some) {
			if out[left[n]] = r; retry.Temporary(r.Err) {
				again, err = append(again, left[n]), r.Err
			} else if r.Err != nil {
				final = r.Err
			}
		}
		left = again
		return err
	})
	if err != nil {
		return out, err
	}
	return out, final
}

func post(id int) likes.Item { return likes.Item{Type: 1, ID: likes.ItemID(id)} }

func op(o likes.Op, user, item int) likes.Mutation {
	return likes.Mutation{Op: o, Edge: likes.Edge{Counter: likes.Likes, Item: post(item), User: likes.UserID(user)}}
}
