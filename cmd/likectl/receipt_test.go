package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

const annsPage = "/v1/has_liked?item_type=post&item_ids=a,b,c,d,e&user_id=ann"

// act makes ann like an item, follow a user, and read a page.
func (s *service) act() {
	s.until("200 OK", "PUT", "/v1/follows", `{"follower_id":"ann","followee_id":"bob"}`)
	s.until("200 OK", "POST", "/v1/like", `{"item_type":"post","item_id":"a","user_id":"ann"}`)
	s.until("200 OK", "GET", annsPage, "")
}

func TestAReceiptIsTrueWhenItIsSigned(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tier   int
		before func(*service)
	}{
		"with the feed turned off": {1, func(s *service) {
			s.stop(os.Kill)
			s.writeFile("walk.yaml", strings.ReplaceAll(walkConfig, "{enabled: true}", "{enabled: false}"))
			s.start()
		}},
		"in Redis": {2, func(*service) {}},
		"after two migrations": {2, func(s *service) {
			s.run("migrate", "run", "--to", "3", "--execute")
			s.act()
			s.tracesOf("ann")
			s.run("migrate", "run", "--to", "2", "--execute")
		}},
		"in all regions": {5, func(s *service) { s.in(s.regions()[1], s.act) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t, c.tier)
			s.start()
			require.Eventually(t, func() bool { // the cache is used once it is known to be current
				s.act()
				return c.tier == 1 || strings.Contains(fmt.Sprint(s.tracesOf("ann")()), "e:1:")
			}, time.Minute, 50*time.Millisecond)
			c.before(s)
			traces := s.tracesOf("ann")
			s.withReceipt("ann", "erase", "--user", "ann")
			s.until("200 OK", "GET", annsPage, "")
			require.NotRegexp(t, `[eru]:\d`, traces(), "a later read leaves no key")
			s.until("403 ", "POST", "/v1/like", `{"item_type":"post","item_id":"a","user_id":"ann"}`)
			require.NotRegexp(t, `[eru]:\d`, traces(), "nor does a like")
			if c.tier == 5 {
				s.stop(os.Interrupt)
				s.writeFile("walk.yaml", walkConfig+"regions: [{name: home}, {name: far}]\nregion: far")
			}
			s.run("erase", "verify", "--user", "ann", "--receipt", "ann.json")
		})
	}
}

func TestCommandsBesideRealServers(t *testing.T) {
	t.Parallel()
	s, dsn, addr := newService(t, 2), containers.SharedPostgres(t).Database(t), containers.StartRedis(t).Addr()
	s.writeFile("walk.yaml", strings.NewReplacer("embedded: true", fmt.Sprintf("postgres: {dsn: %q}", dsn), "redis: {", fmt.Sprintf("redis: {addrs: [%q], ", addr)).Replace(walkConfig))
	s.run("schema", "up")
	s.start()
	s.act()
	key := strings.TrimSpace(s.run("key", "--user", "ann"))
	cache := redis.NewClient(&redis.Options{Addr: addr})
	defer func() { require.NoError(t, cache.Close()) }()
	keys := func() []string {
		found, err := cache.Keys(t.Context(), "*"+key).Result()
		require.NoError(t, err)
		return found
	}
	require.Eventually(t, func() bool { s.act(); return len(keys()) > 1 }, time.Minute, 50*time.Millisecond)
	s.stop(os.Kill) // it keeps the leases of the feed's jobs
	for _, k := range keys() {
		require.NoError(t, cache.Persist(t.Context(), k).Err())
	}
	s.run("erase", "--user", "ann")
	require.Empty(t, keys())

	db, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close(t.Context())) }()
	var named bool
	require.NoError(t, db.QueryRow(t.Context(), `select exists (select from cache_dirty where $1::text::bigint = any(users)) or exists (
		select from (table change_outbox union all table change_pages) r where position(int8send($1::text::bigint) in data) > 0)
		or exists (select from likectl_journal where 262139 + $1::text::bigint % 262139 = any(buckets))`, key).Scan(&named))
	require.False(t, named)

	_, err = db.Exec(t.Context(), "update likectl_peers set heard = heard - interval '3 hours'")
	require.NoError(t, err)
	_, err = s.begin("key", "collect")()
	require.ErrorContains(t, err, "may be using these ids")
}
