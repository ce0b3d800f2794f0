package server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

// statementLog is a proxy for Postgres that keeps the Bind message of each statement.
type statementLog struct {
	mu    sync.Mutex
	binds [][]byte
}

func (l *statementLog) listen(t *testing.T, server string) (addr string) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			db, err := new(net.Dialer).DialContext(context.WithoutCancel(t.Context()), "tcp", server)
			if err != nil {
				_ = client.Close()
				continue
			}
			go func() { _, _ = io.Copy(client, db); _ = client.Close() }()
			go func() { l.forward(client, db); _ = db.Close() }()
		}
	}()
	return listener.Addr().String()
}

func (l *statementLog) forward(from io.Reader, to io.Writer) {
	for head := 4; ; head = 5 { // the first message has no type
		message := make([]byte, head)
		if _, err := io.ReadFull(from, message); err != nil {
			return
		}
		message = slices.Concat(message, make([]byte, binary.BigEndian.Uint32(message[head-4:])-4))
		if _, err := io.ReadFull(from, message[head:]); err != nil {
			return
		}
		if message[0] == 'B' {
			l.mu.Lock()
			l.binds = append(l.binds, message)
			l.mu.Unlock()
		}
		_, _ = to.Write(message)
	}
}

// during counts the statements that name one of the keys, which leaves out background work.
func (l *statementLog) during(step func(), keys ...int64) (n int) {
	l.mu.Lock()
	l.binds = nil
	l.mu.Unlock()
	step()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, bind := range l.binds {
		if slices.ContainsFunc(keys, func(key int64) bool { return bytes.Contains(bind, binary.BigEndian.AppendUint64(nil, uint64(key))) }) {
			n++
		}
	}
	return n
}

// feedRig is a product: text ids, owners, a private item, a block, 16 set counters and rate limits.
type feedRig struct {
	caller
	log      statementLog
	settings map[string]any
	counters []string
}

func startFeedRig(t *testing.T, pg *containers.Postgres, tier string) *feedRig {
	r, counters := &feedRig{counters: []string{"likes"}}, map[string]any{}
	for id := 10; id < 25; id++ {
		name := fmt.Sprint("r", id)
		r.counters, counters[name] = append(r.counters, name), map[string]any{"id": id, "kind": "set"}
	}
	dsn := pg.MigratedDatabase(t, "feed", postgres.SchemaUp)
	r.settings = map[string]any{
		"postgres.dsn": strings.Replace(dsn, pg.Addr(), r.log.listen(t, pg.Addr()), 1), "counters": counters, "limits.enabled": true,
		"visibility.cache": "1s", "near.fresh": "1s", "roles": []string{"api", "aggregator"}, "items.refuse_own": []string{"r13"},
	}
	if tier >= "2" {
		r.settings["redis.addrs"] = []string{containers.StartRedis(t).Addr()}
	}
	if tier >= "3" {
		maps.Copy(r.settings, map[string]any{
			"kafka.addrs": []string{containers.SharedKafka(t).Addr()}, "kafka.replication": 1, "kafka.min_isr": 1,
			"kafka.topic": "feed-" + rand.Text(), "kafka.dead_letter_topic": "dead-" + rand.Text(),
		})
	}
	if tier == "4" {
		r.addCassandra(t)
	}
	r.caller = caller{t, serveText(t, tier, r.settings)[0], "backend"}
	return r
}

func (r *feedRig) addCassandra(t *testing.T) {
	maps.Copy(r.settings, map[string]any{
		"tier": 4, "kafka.partitions": 4, "kafka.stripes": 2,
		"cassandra.addrs": []string{containers.StartCassandra(t).Addr()}, "cassandra.keyspace": "feed", "cassandra.replication": 1,
	})
	cfg, err := config.Load("", r.settings)
	require.NoError(t, err)
	c, err := cfg.CassandraStore()
	require.NoError(t, err)
	_, err = cassandra.SchemaUp(t.Context(), c)
	require.NoError(t, err)
}

// newPage makes a user and 20 items that no cache knows, and returns their keys.
func (r *feedRig) newPage(name string) (path string, keys []int64) {
	var items []string
	for i := range 20 {
		level := map[bool]string{true: "private", false: "public"}[i == 19]
		items = append(items, fmt.Sprint(name, i))
		r.write("PUT", "/v1/items", post(items[i], `"owner_id":"author"`, `"visibility":"`+level+`"`))
	}
	r.write("PUT", "/v1/blocks", `{"blocker_id":"other","blocked_id":"`+name+`"}`)
	for _, item := range items {
		keys = append(keys, r.key(ids.Items, item))
	}
	return "/v1/reactions?item_type=post&item_ids=" + strings.Join(items, ",") + "&counter_types=", append(keys, r.key(ids.Users, name))
}

func TestFeedStatements(t *testing.T) {
	pg := containers.StartPostgres(t)
	for _, tier := range []string{"1", "2", "3", "4"} {
		t.Run(tier, func(t *testing.T) {
			if tier == "4" {
				longtest.Only(t, "commands")
			}
			r := startFeedRig(t, pg, tier)
			// Caches are used only while polls and heartbeats are on time, so the test waits for the expected counts.
			settles := func(what string, want int, count func() int) {
				t.Helper()
				for deadline, got := time.Now().Add(time.Minute), count(); got != want; got = count() {
					require.True(t, time.Now().Before(deadline), "%s: %d statements, want %d", what, got, want)
				}
			}
			path, keys := r.newPage("ann")
			path += strings.Join(r.counters, ",")
			r.as("ann").write("POST", "/v1/like", post("ann3", `"counter":"r12"`))
			r.as("ann").until(`"r12":1`, "GET", path, "")
			settles("100 warm feeds", map[string]int{"1": 100}[tier], func() int {
				return r.log.during(func() {
					for range 100 {
						require.Regexp(t, `"post:ann19":\{"[^}]*not_found.*"post:ann3":\["r12"\]`, r.as("ann").until("200 {", "GET", path, ""))
					}
				}, keys...)
			})
			for _, counters := range [][]string{r.counters[:1], r.counters} {
				n := 0
				// One for the items, blocks and follows, and one for the new user's edges unless Cassandra has them.
				settles(fmt.Sprint("a cold feed of ", counters), cmp.Or(map[string]int{"4": 1}[tier], 2), func() int {
					n++
					user := fmt.Sprint("cold", len(counters), "-", n, "-")
					path, keys := r.newPage(user)
					return r.log.during(func() { r.as(user).write("GET", path+strings.Join(counters, ","), "") }, keys...)
				})
			}
			if cached, ok := r.s.assembly().Tier.Service.(preload.Counts); ok { // Serve reads only the process's memory
				item, n := likes.Item{Type: 1, ID: likes.ItemID(keys[5])}, int64(0)
				settles("a like that reaches the memory without a read", 0, func() int {
					n++
					r.as("ann").write("GET", path, "")
					r.as(fmt.Sprint("fan", n)).write("POST", "/v1/like", post("ann5"))
					// A gap in the log would make the instance forget the count, so this gives up after a few polls.
					for poll, end := time.Tick(20*time.Millisecond), time.Now().Add(3*time.Second); time.Now().Before(end); <-poll {
						counts, generation := cached.LocalCache()
						_, own := counts.Fresh(store.Key{Counter: likes.Likes, Item: item}, time.Now())
						absent, _ := counts.Serve(nil, generation, []likes.Counter{likes.Likes}, []likes.Item{item}, func(_ int, _ store.Key, v *localcache.Count) bool { return v.N == n })
						if !own && len(absent) == 0 {
							return 0
						}
					}
					return 1
				})
			}
			if tier >= "2" {
				r.requireFirstLikeCommands(t, tier)
			}
			registered := 0
			settles("registering an item with a new text id", 1, func() int {
				registered++
				item, keys := fmt.Sprint("new", registered), []int64{r.key(ids.Users, "author"), 0}
				put := func() string {
					return r.call("PUT", "/v1/items", post(item, `"owner_id":"author","state":"live","locked":true`))
				}
				want := `200 {"item_id":"` + item + `","item_type":"post","owner_id":"author","visibility":"public","state":"live","counts":"shown","locked":true,"changed":`
				n := r.log.during(func() {
					require.Contains(t, put(), want+"true}")
					keys[1] = r.key(ids.Items, item)
				}, keys...)
				require.Contains(t, put(), want+"false}")
				return n
			})
			if tier <= "2" { // later tiers write in the background
				settles("a like", 1, func() int {
					return r.log.during(func() { r.as("ann").write("POST", "/v1/like", post("ann4")) }, keys...)
				})
				n := 0
				settles("a like of a cold item", 2, func() int {
					n++
					item := fmt.Sprint("unread", n)
					r.write("PUT", "/v1/items", post(item, `"owner_id":"author"`))
					return r.log.during(func() { r.as("ann").write("POST", "/v1/like", post(item)) }, r.key(ids.Items, item))
				})
				settles("a like whose item's owner is checked", 1, func() int {
					return r.log.during(func() { r.as("ann").write("POST", "/v1/like", post("ann4", `"counter":"r13"`)) }, keys...)
				})
			}

			other, err := postgres.Open(t.Context(), postgres.Config{DSN: fmt.Sprint(r.settings["postgres.dsn"]), MaxConns: 4, Writers: 1, StatementTimeout: time.Minute})
			require.NoError(t, err)
			defer func() { require.NoError(t, other.Close()) }()
			recording, err := other.Recording(t.Context())
			require.NoError(t, err)
			require.False(t, recording, "without the change feed, no trigger adds to the statements counted above")
			before := r.s.assembly().Journal.View().Stamp
			for _, key := range keys[:20] { // new items in the same buckets of the journal
				_, _, err = other.PutItem(t.Context(), store.ItemChange{Item: likes.Item{Type: 2, ID: likes.ItemID(key)}})
				require.NoError(t, err)
			}
			private := likes.Item{Type: 1, ID: likes.ItemID(keys[18])}
			_, _, err = other.PutItem(t.Context(), store.ItemChange{Item: private, Level: visibility.Private})
			require.NoError(t, err)
			view := r.s.assembly().Journal.View()
			require.Eventually(t, func() bool { return !view.RowUnchanged(before, private) }, time.Minute, time.Millisecond)
			for _, key := range keys[:19] {
				item := likes.Item{Type: 1, ID: likes.ItemID(key)}
				require.False(t, view.Unchanged(before, journal.OfItem(item)))
				require.Equal(t, item != private, view.RowUnchanged(before, item), "new items evict no cached one")
			}
			_, err = other.PutBlock(t.Context(), store.Block{Blocker: likes.UserID(r.key(ids.Users, "author")), Blocked: likes.UserID(r.key(ids.Users, "ann"))}, true)
			require.NoError(t, err)
			r.as("ann").until(`{"counts":{},`, "GET", path, "")
		})
	}
}
