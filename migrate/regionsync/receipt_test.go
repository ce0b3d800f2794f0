package regionsync

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/changes"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/derived"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers/tier5"
)

func TestAnErasureGetsItsReceiptBehindASlowLink(t *testing.T) {
	longtest.Only(t, "regions")
	const user, perSecond = 5, 2000
	ctx, server := t.Context(), containers.SharedPostgres(t).Addr()
	link, homeDSN, ownDSN := containers.NewProxy(t, server), newDatabase(t), newDatabase(t)
	home, own := onDatabase(t, "home", homeDSN), onDatabase(t, "own", ownDSN)
	topology, err := home.Adopt(ctx, tier5.Topology{Home: "home", Regions: []string{"home", "own"}})
	require.NoError(t, err)
	require.NoError(t, home.Tables().Write(ctx, tables.Batch{Table: tables.Blocks, Put: []tables.Row{{N: [9]int64{user, 6}}}}))
	_, err = Join(ctx, own, home, func(int) {})
	require.NoError(t, err)
	farHome := onDatabase(t, "home", strings.Replace(homeDSN, server, link.Addr(), 1))
	farOwn := onDatabase(t, "own", strings.Replace(ownDSN, server, link.Addr(), 1))
	link.Latency(t, 80*time.Millisecond)

	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	serve := func(s, peer *tier5.Stores) store.Eraser {
		regions := tier5.NewRegions(s, topology.Regions, func(string) *tier5.Peer { return following(s, peer).home })
		w := &Workers{
			Own: s, Peers: regions.Peers(), Home: regions.View().HomePeer, Probes: storetest.NewMemoryLog(1), Erasures: regions.Databases(), EraseRate: 1000,
			Publisher: &tier5.Publisher{Own: s, Changes: new(tier5.Changes)}, Leads: func(context.Context) bool { return true },
			Metrics: noMetrics{}, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
		}
		running.Go(func() { w.Run(ctx) })
		return regions.Erasures(regions.Databases())
	}
	serve(own, farHome)
	erasures, db := serve(home, farOwn), home.Databases[0]
	queues := &derived.Region{
		Databases: []derived.Database{db}, Feed: &changes.Feed{Databases: []changes.Database{db}},
		Followers: []string{tier5.FollowerName("own")}, Followed: home.CatalogTables(),
	}
	receipts, err := erase.NewLocal(erasures, erase.ReceiptConfig{
		Secret: make([]byte, 32), Store: "postgres", Regional: true, Copies: queues, LogRetention: time.Hour, BackupRetention: time.Hour,
	})
	require.NoError(t, err)

	// Each item has a text id. A writer that falls behind catches up, so a slow machine does not lower the rate.
	var added atomic.Int64
	var failed error
	running.Go(func() {
		for began := time.Now(); failed == nil && retry.Sleep(ctx, 100*time.Millisecond) == nil; {
			names, items := tables.Batch{Table: tables.TextIDs, Owned: true}, tables.Batch{Table: tables.Items, Owned: true}
			for n := added.Load(); n < int64(time.Since(began).Seconds()*perSecond); n++ {
				names.Put = append(names.Put, tables.Row{N: [9]int64{ids.FirstItem + n, 1}, Bytes: fmt.Sprint("item", n)})
				items.Put = append(items.Put, tables.Row{N: [9]int64{1, ids.FirstItem + n}})
			}
			failed = home.Tables().Write(context.WithoutCancel(ctx), names, items)
			added.Add(int64(len(items.Put)))
		}
	})
	require.Eventually(t, func() bool { return added.Load() > 5*perSecond }, time.Minute, 100*time.Millisecond)

	require.NoError(t, erasures.BeginErase(ctx, []likes.UserID{user}, 0))
	before := added.Load()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		_, err := receipts.Receipt(ctx, user)
		require.NoError(t, err)
	}, 90*time.Second, 500*time.Millisecond)
	t.Logf("%d items were added before the erasure, and %d until its receipt", before, added.Load()-before)
	stop()
	running.Wait()
	require.NoError(t, failed)
	require.Empty(t, rowsOf(t, own, tables.Blocks))
}

type noMetrics struct{}

func (noMetrics) MirrorLag(string, time.Duration) {}
func (noMetrics) CatalogLag(time.Duration)        {}
func (noMetrics) Diverged(string, int)            {}
func (noMetrics) ForgetLeader()                   {}
