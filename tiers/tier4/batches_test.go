package tier4_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/capacity"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

// distantDatabase counts and times the statements of likes. It delays them, so that batches form at a low rate.
type distantDatabase struct {
	*postgres.Store
	statements, took *atomic.Int64
}

func (d distantDatabase) ReadCounts(ctx context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	began := time.Now()
	snap, err := d.Store.ReadCounts(ctx, q)
	if err == nil && len(q.Users) > 0 {
		err = retry.Sleep(ctx, 100*time.Millisecond)
		d.statements.Add(1)
		d.took.Add(int64(time.Since(began)))
	}
	return snap, err
}

func TestBatchesShrinkAsThePlanSays(t *testing.T) {
	longtest.Only(t, "growth")
	const requests, rate = 600, 100
	for _, n := range []int{1, 2, 4} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			cfg, ctx := configWith(t, n), t.Context()
			cfg.Filter.MinKeys, cfg.Aggregate.Life = 100_000, 30*time.Second
			aggregator := (&work{n: map[string][4]int{}}).start(t, cfg, 0)
			var statements, took atomic.Int64
			cfg.Roles = []string{config.RoleAPI}
			fleet := make([]*process, n)
			for i := range fleet {
				fleet[i] = start(t, cfg, tiers.Options{Serve: true}, func(s *tiers.Stores) {
					for c, db := range s.Databases {
						s.Databases[c] = distantDatabase{db.(*postgres.Store), &statements, &took} //nolint:forcetypeassert // as opened
					}
				})
			}
			require.NoError(t, settled(ctx, aggregator))
			var calls errgroup.Group
			rng, began, due := rand.New(rand.NewPCG(1, 1)), time.Now(), time.Duration(0)
			for user := range requests {
				due += time.Duration(rng.ExpFloat64() * float64(time.Second) / rate)
				require.NoError(t, retry.Sleep(ctx, due-time.Since(began)))
				p, like := fleet[rng.IntN(n)], op(likes.Set, 1+user, 1+rng.IntN(100_000))
				calls.Go(func() error { return p.Service.Apply(ctx, []likes.Mutation{like})[0].Err })
			}
			require.NoError(t, calls.Wait())
			planned := due.Seconds() * capacity.Batches(requests/due.Seconds(), float64(n*n), time.Duration(took.Load()/statements.Load()))
			t.Logf("%d likes took %d statements; the plan says %.0f", requests, statements.Load(), planned)
			require.InEpsilon(t, planned, statements.Load(), 0.25)
		})
	}
}
