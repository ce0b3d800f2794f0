package redis_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

func TestAHungMasterStopsOnlyItsKeys(t *testing.T) {
	t.Parallel()
	cluster := containers.StartRedisMasters(t)
	s := settled(t, config(cluster.Addrs()...))
	probeUntil := func(nodesDown int) {
		t.Helper()
		found := func() bool { return s.ProbeNodes(t.Context()) == nil && len(s.NodesDown()) == nodesDown }
		require.Eventually(t, found, time.Minute, 10*time.Millisecond)
	}
	hung := cluster.MasterOf(t, "{3560}") // slot 0
	cluster.PauseNode(t, hung)
	probeUntil(1)
	require.Contains(t, s.NodesDown(), "slot-0")
	require.Error(t, s.Ping(t.Context()))

	const lastOfTheFirstSixth = 256 / 6
	for user := range likes.UserID(100) {
		got := make([]store.CachedSet, 1)
		s.GetSets(t.Context(), []likes.UserID{user}, got)
		if slot := s.SetSlot(user); slot != lastOfTheFirstSixth {
			require.Equal(t, slot < lastOfTheFirstSixth, errors.Is(got[0].Err, breaker.ErrOneNode), "range %d: %v", slot, got[0].Err)
		}
	}
	cluster.UnpauseNode(t, hung)
	probeUntil(0)
	require.NoError(t, s.Ping(t.Context()))

	for _, addr := range cluster.Addrs() { // first, because a node applies it only when it learns of a failure
		require.NoError(t, direct(t, addr).ConfigSet(t.Context(), "cluster-require-full-coverage", "yes").Err())
	}
	killed := cluster.MasterOf(t, "changed") // the one that hung may still count as failed
	require.NotEqual(t, hung, killed)
	cluster.KillNode(t, killed)
	for _, addr := range cluster.Addrs() {
		if addr != killed {
			require.NoError(t, direct(t, addr).ConfigSet(t.Context(), "cluster-node-timeout", "1000").Err())
		}
	}
	require.Eventually(t, func() bool { return s.ProbeNodes(t.Context()) != nil }, time.Minute, 10*time.Millisecond)
	require.ErrorContains(t, s.ProbeNodes(t.Context()), "cluster-require-full-coverage")
	require.Empty(t, s.NodesDown())
}

// unansweredDials completes a cut, because Docker's proxy would accept the connections.
type unansweredDials struct{ until <-chan struct{} }

func (d unansweredDials) DialHook(driver.DialHook) driver.DialHook {
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		select {
		case <-ctx.Done():
		case <-d.until:
		}
		return nil, context.DeadlineExceeded
	}
}

func (unansweredDials) ProcessHook(next driver.ProcessHook) driver.ProcessHook { return next }

func (unansweredDials) ProcessPipelineHook(next driver.ProcessPipelineHook) driver.ProcessPipelineHook {
	return next
}

// The driver first asks a random node for the topology, so one of many stores asks the silent one.
func TestAMasterThatDropsPacketsFailsOnlyItsOwnProbe(t *testing.T) {
	t.Parallel()
	cluster := containers.StartRedisMasters(t)
	c := config(cluster.Addrs()...)
	c.Timeout = 2 * time.Second
	silenceFirst := func(_ context.Context, n *driver.Client) error {
		if n.Options().Addr == cluster.Addrs()[0] {
			n.AddHook(unansweredDials{t.Context().Done()})
		}
		return nil
	}
	var probes []func() error
	for range 16 {
		s := open(t, c)
		require.NoError(t, s.ProbeNodes(t.Context()))
		require.NoError(t, s.Client().(*driver.ClusterClient).ForEachMaster(t.Context(), silenceFirst)) //nolint:forcetypeassert // always a cluster's
		probes = append(probes, func() error {
			_ = s.Ping(t.Context()) // uses up the open connections to that master
			ctx, cancel := context.WithTimeout(t.Context(), 3*c.Timeout)
			defer cancel()
			return s.ProbeNodes(ctx)
		})
	}
	cluster.CutNode(t, cluster.Addrs()[0])
	var all errgroup.Group
	for _, probe := range probes {
		all.Go(probe)
	}
	require.NoError(t, all.Wait())
}

func TestBeats_PartialOnesAndCheckpoints(t *testing.T) {
	everywhere(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		after := func(b store.Heartbeat) []store.Heartbeat {
			t.Helper()
			require.NoError(t, s.Heartbeat(t.Context(), []store.Heartbeat{b}))
			all, err := s.Heartbeats(t.Context())
			require.NoError(t, err)
			return all
		}
		now := time.Now().UTC().Truncate(time.Microsecond)
		checkpoint := store.Checkpoint{At: now, Epoch: 4, SetRun: 7, Next: 99}
		whole := store.Heartbeat{Database: 1, Partition: 5, At: now, Epoch: 4, Applied: now, SetRun: 7, Checkpoint: checkpoint}
		require.Equal(t, []store.Heartbeat{whole}, after(whole))

		partial := store.Heartbeat{Database: 1, Partition: 5, At: now.Add(time.Second), Epoch: 4, Applied: now, SetRun: 7, Partial: true}
		partial.PendingSets.Add(200)
		require.ElementsMatch(t, []store.Heartbeat{whole, partial}, after(partial))

		withoutRun := store.Heartbeat{Database: 1, Partition: 5, At: now.Add(time.Minute), Epoch: 4}
		got := after(withoutRun)
		withoutRun.Checkpoint = checkpoint
		require.Equal(t, []store.Heartbeat{withoutRun}, got)
	})
}
