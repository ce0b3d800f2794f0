package balancetest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// round adds a user's likes and takes one of them back.
func (o *oracle4) round(user int) {
	o.t.Helper()
	o.apply(likes.Set, likesOf(user)...)
	o.apply(likes.Clear, likeOf(user, 1+user%oracleItems))
	o.repeatAndCompare()
}

func TestTier4BesideTheLastRelease(t *testing.T) {
	longtest.Only(t, "outages4")
	bin, release := fleet.Build(t), tiertest.LastRelease(t)
	o := newOracle4(t, release)
	earlier := o.serve(release)
	o.likectl.Bin = bin
	o.run("schema", "up")
	current := o.serve(bin)
	restartPostgres := func(user int) {
		o.postgres[0].Kill(t)
		o.postgres[0].Start(t)
		o.round(user)
	}
	o.awaitFilters(earlier)
	o.round(1)
	restartPostgres(2)
	o.awaitFilters(earlier)
	o.awaitFilters(current)
	o.round(3)

	// The instances now disagree on where the filters are.
	o.stop(current)
	o.serve(bin, "LIKECTL_REDIS_FILTER_ADDRS="+containers.StartRedis(t).Addr())
	o.round(4)
	restartPostgres(5)
	o.stop(earlier)
	o.awaitFilters(o.running[0])
	o.serve(release) // it finds the filters that it left
	o.round(6)
	o.run("reconcile", "--dry-run")
}

func TestTier4WithARedisForItsFilters(t *testing.T) {
	longtest.Only(t, "outages4")
	server := containers.StartRedis(t) // it keeps only what the test saves
	filters := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer func() { require.NoError(t, filters.Close()) }()
	ctx := t.Context()
	o := newOracle4(t, fleet.Build(t), "LIKECTL_REDIS_FILTER_ADDRS="+server.Addr())
	s := o.serve(o.likectl.Bin)
	awaitState := func(up float64) {
		t.Helper()
		o.eventually(func(ctx context.Context) error {
			got, err := fleet.Metric(ctx, s.AdminURL, `likectl_backend_up{backend="redis-filters"}`)
			return errors.Join(err, waiting(got != up, "up is %v", got))
		})
	}
	rebuild := func() string { // the header's field that names the scan which made a filter
		id, err := filters.GetRange(ctx, fmt.Sprintf("f:{%s:0:0}", o.topic), 48, 55).Result()
		require.NoError(t, err)
		require.NotEmpty(t, id)
		return id
	}
	o.awaitFilters(s)
	o.round(1)
	o.onRedis(func(ctx context.Context, r *redis.Client) error {
		keys, err := r.Keys(ctx, "f:*").Result()
		return errors.Join(err, waiting(len(keys) > 0, "the cache has the filters %v", keys))
	})
	first := rebuild()
	require.NoError(t, filters.Save(ctx).Err())
	o.round(2)

	server.Kill(t)
	awaitState(0)
	o.round(3)
	mode, err := fleet.Metric(ctx, s.AdminURL, "likectl_mode")
	require.NoError(t, err)
	require.InDelta(t, 1, mode, 0)
	server.Start(t) // without the likes of two rounds
	awaitState(1)
	o.repeatAndCompare()
	o.onRedis(func(ctx context.Context, r *redis.Client) error { return r.FlushAll(ctx).Err() })
	o.awaitFilters(s)
	o.round(4)
	require.Equal(t, first, rebuild(), "neither the restart nor the flush of the cache costs a scan")

	marker := fmt.Sprintf("another,,,%d", time.Now().Add(time.Hour).Unix())
	require.NoError(t, filters.Set(ctx, "owner", marker, 0).Err())
	awaitState(0)
	o.round(5)
	doctor := o.likectl.Command(ctx, o.commandLine("doctor", "--output", "json")...)
	report, _ := doctor.Output() // other findings decide its exit code
	require.Contains(t, string(report), "redis.filter_addrs: another store uses this Redis")
	require.Contains(t, string(report), "no persistence")
}
