package balancetest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/client"
	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
)

// oracleUsers and oracleItems bound the edges that an oracle4 compares.
const oracleUsers, oracleItems = 7, 6

// smallPage is a number of items for which has_liked asks the filters. A larger page reads the user's set instead.
const smallPage = 4

// oracle4 is tier 4 on a Postgres of its own, without a load balancer. It remembers what was acknowledged.
type oracle4 struct {
	world3
	t         *testing.T
	cassandra *containers.Cassandra
	keyspace  string
	running   []*fleet.Server
	liked     map[likes.Edge]bool
}

func newOracle4(t *testing.T, bin string, env ...string) *oracle4 {
	postgres := containers.StartPostgres(t)
	o := &oracle4{t: t, cassandra: containers.SharedCassandra(t), keyspace: "likes_" + tiertest.NameOf(t), liked: map[likes.Edge]bool{}}
	o.world3 = newWorld3(t, bin, servers3{containers.SharedKafka(t), [2]*containers.Postgres{postgres, postgres}})
	o.likectl.Env = slices.Concat(o.likectl.Env, env, []string{
		"LIKECTL_TIER=4", fmt.Sprint("LIKECTL_KAFKA_STRIPES=", stripes4), "LIKECTL_STOP_DELAY=0s", "LIKECTL_REDIS_TIMEOUT=1s", "LIKECTL_KAFKA_TIMEOUT=10s",
		"LIKECTL_CASSANDRA_REPLICATION=1", "LIKECTL_CASSANDRA_TIMEOUT=20s", "LIKECTL_CASSANDRA_ADDRS=" + o.cassandra.Addr(),
		"LIKECTL_CASSANDRA_KEYSPACE=" + o.keyspace,
	})
	o.run("schema", "up")
	return o
}

func (o *oracle4) commandLine(args ...string) []string {
	return slices.Concat(args, o.args, []string{"--data", o.first})
}

func (o *oracle4) run(args ...string) string {
	o.t.Helper()
	return o.likectl.Run(o.t, o.commandLine(args...)...)
}

// serve starts an instance with the roles api and aggregator.
func (o *oracle4) serve(bin string, env ...string) *fleet.Server {
	likectl := o.likectl.With(env...)
	likectl.Bin = bin
	s := likectl.Serve(o.t, slices.Concat(o.args, []string{"--data", o.data(o.t), "--roles", "api,aggregator"})...)
	o.running = append(o.running, s)
	return s
}

func (o *oracle4) stop(s *fleet.Server) {
	require.NoError(o.t, s.Stop())
	o.running = slices.DeleteFunc(o.running, func(other *fleet.Server) bool { return other == s })
}

func (o *oracle4) eventually(check func(context.Context) error) {
	o.t.Helper()
	require.NoError(o.t, until(o.t.Context(), check))
}

func (o *oracle4) client(s *fleet.Server) *client.Client {
	return fleet.GoClient(o.t, s.URL, o.service)
}

func likeOf(user, item int) likes.Edge {
	return likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(item)}, User: likes.UserID(user)}
}

// likesOf returns a user's edges on all items that the oracle compares.
func likesOf(user int) (edges []likes.Edge) {
	for item := range oracleItems {
		edges = append(edges, likeOf(user, 1+item))
	}
	return edges
}

// apply divides operations among the instances, and waits until they are counted.
func (o *oracle4) apply(op likes.Op, edges ...likes.Edge) {
	o.t.Helper()
	shares := make([][]likes.Mutation, len(o.running))
	for i, e := range edges {
		shares[i%len(shares)] = append(shares[i%len(shares)], likes.Mutation{Op: op, Edge: e})
		o.liked[e] = op == likes.Set
	}
	for i, share := range shares {
		api := o.client(o.running[i])
		for some := range slices.Chunk(share, 100) {
			o.eventually(func(ctx context.Context) (err error) {
				for _, r := range api.Apply(ctx, some) {
					err = errors.Join(err, r.Err)
				}
				return err
			})
		}
	}
	require.NoError(o.t, o.settled(o.t.Context(), o.running))
}

func (o *oracle4) onRedis(do func(context.Context, *redis.Client) error) {
	f := &fleet2{world2: world2{cluster: o.cluster}}
	require.NoError(o.t, f.masters(o.t.Context(), do))
}

// evictLikes removes the recent likes and users' sets from Redis, which would hide the filters' answers.
func (o *oracle4) evictLikes() {
	o.onRedis(func(ctx context.Context, r *redis.Client) error {
		keys, err := r.Keys(ctx, "[ru]:*").Result()
		for _, key := range keys {
			err = errors.Join(err, r.Del(ctx, key).Err())
		}
		return err
	})
}

// likers returns an item's likers in ascending order.
func (o *oracle4) likers(item likes.Item) (users []likes.UserID) {
	for e, liked := range o.liked {
		if liked && e.Item == item {
			users = append(users, e.User)
		}
	}
	slices.Sort(users)
	return users
}

// compare checks each instance's counts, likers and has_liked. It repeats a request after an error, never after a wrong answer.
func (o *oracle4) compare() {
	o.t.Helper()
	require.NoError(o.t, o.settled(o.t.Context(), o.running))
	var items []likes.Item
	for _, e := range likesOf(1) {
		items = append(items, e.Item)
	}
	for _, s := range o.running {
		o.evictLikes()
		api := o.client(s)
		for user := range oracleUsers {
			for some := range slices.Chunk(items, smallPage) {
				o.compareHas(api, likes.UserID(1+user), some)
			}
			o.compareHas(api, likes.UserID(1+user), items)
		}
		for _, item := range items {
			var count likes.Count
			o.eventually(func(ctx context.Context) error {
				count = api.Counts(ctx, likes.Likes, []likes.Item{item}, nil)[0]
				return errors.Join(count.Err, waiting(count.Source == likes.FromStale, "the count is stale"))
			})
			require.EqualValues(o.t, len(o.likers(item)), count.N, "the count of %v", item)
			o.compareLikers(api, item)
		}
	}
}

func (o *oracle4) compareHas(api *client.Client, user likes.UserID, items []likes.Item) {
	o.t.Helper()
	var has []likes.Membership
	o.eventually(func(ctx context.Context) (err error) {
		has = api.Has(ctx, likes.Likes, user, items, nil)
		for _, m := range has {
			err = errors.Join(err, m.Err)
		}
		return err
	})
	for i, item := range items {
		e := likes.Edge{Counter: likes.Likes, Item: item, User: user}
		require.Equal(o.t, o.liked[e], has[i].Liked, "has_liked of %v", e)
	}
}

func (o *oracle4) compareLikers(api *client.Client, item likes.Item) {
	o.t.Helper()
	var page []likes.Member
	o.eventually(func(ctx context.Context) (err error) {
		page, _, err = api.Likers(ctx, likes.Likes, item, "", 100)
		return err
	})
	var got []likes.UserID
	for _, m := range page {
		got = append(got, m.Edge.User)
	}
	require.ElementsMatch(o.t, o.likers(item), got, "the likers of %v", item)
}

// repeatAndCompare sends the likes of the compared items again. A filter that hid one would have it counted twice.
func (o *oracle4) repeatAndCompare() {
	o.t.Helper()
	o.compare()
	o.evictLikes()
	edges := slices.Collect(maps.Keys(o.liked))
	o.apply(likes.Set, slices.DeleteFunc(edges, func(e likes.Edge) bool { return !o.liked[e] || e.Item.ID > oracleItems })...)
	o.compare()
}

// awaitFilters waits until an instance's filters answer has_liked.
func (o *oracle4) awaitFilters(s *fleet.Server) {
	o.t.Helper()
	const metric = `likectl_edge_lookups_total{kind="has_liked",source="filter"}`
	api := o.client(s)
	user := likes.UserID(1000)
	o.eventually(func(ctx context.Context) error {
		var items []likes.Item
		for id := range likes.ItemID(40) { // enough to meet most partitions of both databases
			items = append(items, likes.Item{Type: 1, ID: 1 + id})
		}
		before, _ := fleet.Metric(ctx, s.AdminURL, metric) // it may not exist yet
		for some := range slices.Chunk(items, smallPage) {
			user++
			api.Has(ctx, likes.Likes, user, some, nil)
		}
		after, err := fleet.Metric(ctx, s.AdminURL, metric)
		return errors.Join(err, waiting(after-before < float64(len(items)), "the filters answered for %v items", after-before))
	})
}
