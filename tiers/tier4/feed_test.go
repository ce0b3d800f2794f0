package tier4_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/visibility"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/api/versiontoken"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/preload"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	containers "likectl/testcontainers"
	"likectl/tiers"
)

// requestWork counts the statements and the trips to Redis that are made in one request's context.
type requestWork struct {
	sync.Mutex
	calls map[string]int
}

type workKey struct{}

func counted(ctx context.Context, call string) context.Context {
	if w, ok := ctx.Value(workKey{}).(*requestWork); ok {
		w.Lock()
		defer w.Unlock()
		w.calls[call]++
	}
	return ctx
}

type countedDatabase struct{ *postgres.Store }

func (d countedDatabase) Preload(ctx context.Context, q store.PreloadQuery) (store.PreloadRows, error) {
	return d.Store.Preload(counted(ctx, "preload"), q)
}

func (d countedDatabase) Names(ctx context.Context, keys []int64) ([]ids.Entry, error) {
	return d.Store.Names(counted(ctx, "names"), keys)
}

func (d countedDatabase) CatalogRows(ctx context.Context, q visibility.RowQuery) ([]visibility.Item, []visibility.Tie, error) {
	return d.Store.CatalogRows(counted(ctx, "catalog"), q)
}

type countedTrips struct{}

func (countedTrips) DialHook(next driver.DialHook) driver.DialHook          { return next }
func (countedTrips) ProcessHook(next driver.ProcessHook) driver.ProcessHook { return next }
func (countedTrips) ProcessPipelineHook(next driver.ProcessPipelineHook) driver.ProcessPipelineHook {
	return func(ctx context.Context, cmds []driver.Cmder) error { return next(counted(ctx, "redis"), cmds) }
}

// feeds is an instance with the default in-process caches.
type feeds struct {
	*process
	t     *testing.T
	api   http.Handler
	auth  *auth.Authority
	names *ids.Dictionary
}

func countingStores(t *testing.T) func(*tiers.Stores) {
	return func(s *tiers.Stores) {
		var all []multidb.Member
		for i, db := range s.Databases {
			d := countedDatabase{db.(*postgres.Store)} //nolint:forcetypeassert // as opened
			s.Databases[i], all = d, append(all, d)
		}
		var err error
		s.All, err = multidb.New(s.Slots, all)
		require.NoError(t, err)
		node, err := s.Cache.Client().(*driver.ClusterClient).MasterForKey(t.Context(), "") //nolint:forcetypeassert // as opened
		require.NoError(t, err)
		node.AddHook(countedTrips{})
	}
}

func serveFeeds(t *testing.T, p *process) feeds {
	ctx, secret, follower := t.Context(), make([]byte, auth.SecretSize), journal.New()
	all, counts := p.stores.All.(*multidb.Store), p.Service.(preload.Counts) //nolint:forcetypeassert // as opened
	readers := all.FollowJournals()
	follower.PollAll(ctx, readers)
	p.opened.Go(ctx, "journal", func(ctx context.Context) { follower.FollowAll(ctx, readers, time.Second, quiet) })
	guard, err1 := visibility.New(visibility.Config{Source: all, Rows: all, Journal: follower, Cache: time.Second, Stale: patience, MaxEntries: 1 << 18})
	names, err2 := ids.Start(ids.Config{Store: all, Copy: all, Secret: func() [16]byte { return [16]byte{1} }, Absent: time.Second, Journal: follower})
	tokens, limits, text := auth.Default(secret), httpapi.DefaultLimits(), ids.Text{Users: true, Items: true}
	tokens.TextUsers, limits.RequestTimeout = true, patience
	authority, err3 := auth.New(tokens)
	versions, err4 := versiontoken.New(secret)
	require.NoError(t, errors.Join(err1, err2, err3, err4))
	p.opened.Push("text ids", names.Close)
	api, err := httpapi.New(httpapi.Config{
		Service: p.Service, Guard: guard, Catalog: all, IDs: ids.Codec{Text: text, Resolver: names}, Auth: authority, Versions: versions,
		Types: likes.DefaultItemTypes(), Health: httpapi.NewHealth(quiet, nil), Limits: limits, Logger: quiet,
		Preload: preload.New(preload.Config{Sources: p.Sources(), Home: all.HomeOf, Text: text, Names: names, Guard: guard, Counts: counts}),
	})
	require.NoError(t, err)
	return feeds{p, t, api, authority, names}
}

// do sends a request of user 1, and returns the response and its work.
func (f feeds) do(scope auth.Scope, method, path, body string) (string, map[string]int) {
	token, err := f.auth.MintText(uuid(1), scope, time.Hour)
	require.NoError(f.t, err)
	work, w := &requestWork{calls: map[string]int{}}, httptest.NewRecorder()
	r := httptest.NewRequestWithContext(context.WithValue(f.t.Context(), workKey{}, work), method, path, strings.NewReader(body))
	r.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
	f.api.ServeHTTP(w, r)
	work.Lock()
	defer work.Unlock()
	return w.Body.String(), maps.Clone(work.calls)
}

// page reads the n-th page of 20 items. The first item of each page is private, and the second has a like.
func (f feeds) page(n int) (string, map[string]int) {
	items := make([]string, 20)
	for i := range items {
		items[i] = uuid(20*n + i)
	}
	return f.do(auth.User, http.MethodGet, "/v1/reactions?item_type=post&item_ids="+strings.Join(items, ","), "")
}

const feedPages = 100

func (f feeds) stock() {
	for first := 0; first < feedPages; first += 10 {
		var items []string
		var names []ids.Name
		for page := first; page < first+10; page++ {
			for i := range 20 {
				level := []string{"private", "public"}[min(i, 1)]
				items = append(items, fmt.Sprintf(`{"item_id":%q,"item_type":"post","owner_id":%q,"visibility":%q}`, uuid(20*page+i), uuid(2), level))
			}
			names = append(names, ids.Name{Kind: ids.Items, Text: uuid(20*page + 1)})
		}
		body, _ := f.do(auth.Service, http.MethodPost, "/v1/items:batch", `{"ops":[`+strings.Join(items, ",")+"]}")
		require.NotContains(f.t, body, "error")
		keys, err := f.names.Keys(f.t.Context(), names, ids.Fresh)
		require.NoError(f.t, err)
		var ms []likes.Mutation
		for _, key := range keys {
			ms = append(ms, likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(key)}, User: 9}})
		}
		for _, r := range f.Service.Apply(f.t.Context(), ms) {
			require.NoError(f.t, r.Err)
		}
	}
}

// TestAFeedsWork waits for each state, since the caches are bypassed just after a start and while the machine stalls.
// Reading counts or edges in any other way would take further trips to Redis.
func TestAFeedsWork(t *testing.T) {
	t.Parallel()
	shared := configWith(t, 5) // a keyspace is slow to make, and only tier 4 writes to it
	all := shared.Postgres.Clusters
	for tier, databases := range map[int][]config.Database{2: all[:1], 3: all[1:3], 4: all[3:]} {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			t.Parallel()
			cfg := shared
			cfg.Postgres.Clusters, cfg.Kafka.Topic = databases, fmt.Sprint(cfg.Kafka.Topic, tier)
			cfg.Tier, cfg.Near.Fresh, cfg.Aggregate.Life, cfg.Redis.Addrs = tier, time.Second, 10*time.Second, []string{containers.StartRedis(t).Addr()}
			open := func() feeds {
				queue, err := spool.Open(t.Context(), spool.PathIn(t.TempDir()), spool.Config{MaxEntries: 1000, MaxBytes: 1 << 20, Log: quiet})
				require.NoError(t, err)
				t.Cleanup(func() { require.NoError(t, queue.Close(context.WithoutCancel(t.Context()))) })
				return serveFeeds(t, start(t, cfg, tiers.Options{Serve: true}, countingStores(t), func(s *tiers.Stores) { s.Spool = queue }))
			}
			writer := open()
			writer.stock()
			reader, page := open(), 0
			await := func(pause time.Duration, step int, want map[string]int, item int, texts ...string) {
				t.Helper()
				require.NoError(t, until(t.Context(), func() error {
					<-time.After(pause)
					page = (page + step) % feedPages
					body, work := reader.page(page)
					require.NotContains(t, body, uuid(20*page)+`":{"likes"`, "a private item")
					if !maps.Equal(work, want) || slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(body, uuid(20*page+item)+s) }) {
						return fmt.Errorf("work %v, want %v: %s", work, want, body)
					}
					return nil
				}))
			}
			warm := map[string]int{"redis": 1}
			await(patience/feedPages, 1, map[string]int{"preload": len(databases), "redis": 1}, 1, `":{"likes":1,`)
			await(cfg.Near.Fresh, 0, warm, 1, `":{"likes":1,`)
			liked := fmt.Sprintf(`{"item_id":%q,"item_type":"post"}`, uuid(20*page+2))
			writer.do(auth.User, http.MethodPost, "/v1/like", liked)
			await(0, 0, warm, 2, `":{"likes":1,`, `":["likes"]`)
			await(cfg.Near.Fresh, 0, warm, 2, `":{"likes":1,`)
			writer.do(auth.User, http.MethodDelete, "/v1/like", liked)
			await(0, 0, warm, 2, `":{"likes":0,`, `":[]`)
		})
	}
}
