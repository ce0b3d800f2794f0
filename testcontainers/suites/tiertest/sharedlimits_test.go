package tiertest_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/ratelimit"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/api/versiontoken"
	"likectl/pkg/likes"
	"likectl/pkg/store/redis/limits"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/memory"
)

// The rows of the table that are about limits, with three instances of the API
// that share a Redis Cluster.

// node is one instance.
type node struct {
	url  string
	like *ratelimit.Limiter
}

// fleet returns three instances over one service, each with a Redis client and
// limiters of its own, and a maker of users who call one of them.
func fleet(t *testing.T, most ratelimit.Limit) (nodes [3]node, user func(likes.UserID, node) limitedUser) {
	t.Helper()
	c := containers.SharedRedisCluster(t)
	secret := make([]byte, auth.SecretSize)
	copy(secret, t.Name())
	authority, err := auth.New(auth.Default(secret))
	require.NoError(t, err)
	versions, err := versiontoken.New(secret)
	require.NoError(t, err)
	service, log := memory.New(), slog.New(slog.DiscardHandler)
	for i := range nodes {
		client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: c.Addrs(), ContextTimeoutEnabled: true})
		t.Cleanup(func() { _ = client.Close() })
		store, err := limits.Start(client, limits.Config{Lanes: 2, MaxBatch: 10, MaxQueue: 100, Timeout: 10 * time.Second, Secret: secret})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, store.Close(context.Background())) })
		cfg := ratelimit.DefaultShared()
		cfg.Timeout = 10 * time.Second // the machine may be busy
		cfg.Decided = func(shared bool) {
			if !shared {
				t.Error("an instance has decided alone")
			}
		}
		shared, err := ratelimit.NewShared(store, cfg)
		require.NoError(t, err)
		nodes[i].like, err = shared.New("like", 100, most)
		require.NoError(t, err)
		unlike, err := shared.New("unlike", 100, most)
		require.NoError(t, err)
		api, err := httpapi.New(httpapi.Config{
			Service: service, Auth: authority, Versions: versions, Types: likes.DefaultItemTypes(), Logger: log,
			Health: httpapi.NewHealth(log, nil), Limits: httpapi.DefaultLimits(), Rates: httpapi.Rates{Like: nodes[i].like, Unlike: unlike},
		})
		require.NoError(t, err)
		server := httptest.NewServer(api)
		t.Cleanup(server.Close)
		nodes[i].url = server.URL
	}
	return nodes, func(id likes.UserID, n node) limitedUser {
		token, err := authority.Mint(id, auth.User, time.Hour)
		require.NoError(t, err)
		return limitedUser{t, n.url, token}
	}
}

// liked sends n likes of different items through the instances in turn and returns
// how many passed.
func liked(user func(likes.UserID, node) limitedUser, id likes.UserID, nodes []node, n int) (ok int) {
	for i := range n {
		if status, _, _ := user(id, nodes[i%len(nodes)]).send(http.MethodPost, "/v1/like", i+1); status == http.StatusOK {
			ok++
		}
	}
	return ok
}

func TestAUsedUpLimitIsResetOnAllInstances(t *testing.T) {
	const most, window = 3, 3 * time.Second
	nodes, user := fleet(t, ratelimit.Limit{Max: most, Window: window})
	tiertest.Case(t, 110)
	begun := time.Now()
	passed := 0
	var refused http.Header
	for i := 0; refused == nil; i++ {
		status, h, _ := user(1, nodes[i%len(nodes)]).send(http.MethodPost, "/v1/like", i+1)
		if status == http.StatusOK {
			passed++
			continue
		}
		require.Equal(t, http.StatusTooManyRequests, status)
		refused = h
	}
	back := int(time.Since(begun) / (window / most))
	require.GreaterOrEqual(t, passed, most)
	require.LessOrEqual(t, passed, most+back, "more than the limit and what came back")

	seconds, err := strconv.Atoi(refused.Get("Retry-After"))
	require.NoError(t, err)
	require.Equal(t, 1, seconds, "one comes back a second")
	<-time.After(time.Duration(seconds) * time.Second)
	status, _, out := user(1, nodes[0]).send(http.MethodPost, "/v1/like", 1)
	require.Equal(t, http.StatusOK, status, "after the time that was told: %v", out)

	<-time.After(window)
	for i, n := range nodes {
		status, h, out := user(1, n).send(http.MethodPost, "/v1/like", 1)
		require.Equal(t, http.StatusOK, status, out)
		left := regexp.MustCompile(`r=(\d+)`).FindStringSubmatch(h.Get("RateLimit"))
		require.NotNil(t, left, h)
		require.GreaterOrEqual(t, left[1], strconv.Itoa(most-1-i), "instance %d", i)
	}
}

func TestAUsedUpLimitOfAllInstances(t *testing.T) {
	const most = 6
	nodes, user := fleet(t, ratelimit.Limit{Max: most, Window: time.Hour})
	tiertest.Case(t, 111)
	require.Equal(t, most, liked(user, 1, nodes[:], 4*most))
	for _, n := range nodes {
		u := user(1, n)
		status, _, _ := u.send(http.MethodPost, "/v1/like", 99)
		require.Equal(t, http.StatusTooManyRequests, status)
		require.EqualValues(t, 0, u.likes(99), "a refused like was applied")
		status, _, _ = u.send(http.MethodPost, "/v1/like", 1) // changes nothing, and is refused like any other
		require.Equal(t, http.StatusTooManyRequests, status)
	}
	status, _, out := user(1, nodes[2]).send(http.MethodDelete, "/v1/like", 1)
	require.Equal(t, http.StatusOK, status, out)
	require.EqualValues(t, 0, user(1, nodes[0]).likes(1))
	require.Zero(t, liked(user, 1, nodes[:], 3), "an unlike gave a like back")
	require.Equal(t, most, liked(user, 2, nodes[:], most), "others are not concerned")
}

func TestALoweredLimitOfAllInstances(t *testing.T) {
	nodes, user := fleet(t, ratelimit.Limit{Max: 10, Window: time.Hour})
	tiertest.Case(t, 113)
	require.Equal(t, 5, liked(user, 5, nodes[:], 5))
	require.Equal(t, 2, liked(user, 2, nodes[:], 2))
	for i := range nodes { // one instance after another, as a configuration is rolled out
		require.NoError(t, nodes[i].like.SetLimits(ratelimit.Limit{Max: 4, Window: time.Hour}))
		require.Zero(t, liked(user, 5, nodes[i:i+1], 3), "5 of 10 used are more than 4")
		require.Zero(t, liked(user, 5, nodes[:], 6), "an instance gave calls back")
	}
	require.Equal(t, 2, liked(user, 2, nodes[:], 9))
	require.Equal(t, 4, liked(user, 1, nodes[:], 12))
}
