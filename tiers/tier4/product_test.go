package tier4_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/visibility"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/api/versiontoken"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/multidb"
)

// A product has text ids, an owner for every item, private items and blocks.
const productUsers, productItems, productBlocks, privateEvery = 20_000, 30_000, 1000, 50

func uuid(n int) string { return fmt.Sprintf("%08x-0000-4000-8000-000000000000", n) }

// front is an instance's HTTP API.
type front struct {
	*httptest.Server
	auth *auth.Authority
}

// serve puts an API with empty caches before a process.
func (p *process) serve(t *testing.T) front {
	ctx, secret, follower := t.Context(), make([]byte, auth.SecretSize), journal.New()
	all := p.stores.All.(*multidb.Store) //nolint:forcetypeassert // as opened
	all.Layout(ctx)
	readers := all.FollowJournals()
	follower.PollAll(ctx, readers)
	p.opened.Go(ctx, "journal", func(ctx context.Context) { follower.FollowAll(ctx, readers, time.Second, quiet) })
	// Cached rows outlast the stalls of a busy machine, since reading them again would count as work.
	guard, err1 := visibility.New(visibility.Config{
		Source: all, Rows: all, Journal: follower, Sharing: p.Sharing(), Cache: patience, Stale: patience, MaxEntries: 1 << 18,
	})
	names, err2 := ids.Start(ids.Config{Store: all, Copy: all, Secret: func() [16]byte { return [16]byte{1} }, Absent: patience, Journal: follower})
	tokens, limits := auth.Default(secret), httpapi.DefaultLimits()
	tokens.TextUsers, limits.RequestTimeout = true, patience
	authority, err3 := auth.New(tokens)
	versions, err4 := versiontoken.New(secret)
	require.NoError(t, errors.Join(err1, err2, err3, err4))
	p.opened.Push("text ids", names.Close)
	api, err := httpapi.New(httpapi.Config{
		Service: p.Service, Guard: guard, Catalog: all, IDs: ids.Codec{Text: ids.Text{Users: true, Items: true}, Resolver: names},
		Auth: authority, Versions: versions, Types: likes.DefaultItemTypes(), Health: httpapi.NewHealth(quiet, nil), Limits: limits,
		Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	require.NoError(t, err)
	f := front{httptest.NewServer(api), authority}
	f.Client().Transport = &http.Transport{MaxIdleConnsPerHost: clients}
	t.Cleanup(f.Close)
	return f
}

// call sends a request with a user's token, and returns an error unless it gets the status.
func (f front) call(ctx context.Context, user int, scope auth.Scope, route, body string, status int) error {
	method, path, _ := strings.Cut(route, " ")
	token, err1 := f.auth.MintText(uuid(user), scope, time.Hour)
	r, err2 := http.NewRequestWithContext(ctx, method, f.URL+path, strings.NewReader(body))
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	resp, err := f.Client().Do(r)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode != status && (resp.StatusCode != http.StatusAccepted || status != http.StatusOK) {
		err = fmt.Errorf("%s: status %d, want %d: %s", route, resp.StatusCode, status, text)
	}
	return errors.Join(err, resp.Body.Close())
}

// register stores the product's items and blocks. Item n belongs to user n, and user n blocks the next.
func (f front) register(t *testing.T) {
	batch := func(table string, from int, op func(n int) string) {
		ops := make([]string, likes.MaxApply)
		for i := range ops {
			ops[i] = op(from + i)
		}
		require.NoError(t, f.call(t.Context(), 0, auth.Service, "POST /v1/"+table+":batch", `{"ops":[`+strings.Join(ops, ",")+"]}", http.StatusOK))
	}
	for from := 0; from < productItems; from += likes.MaxApply {
		batch("items", from, func(n int) string {
			level := visibility.Public
			if n%privateEvery == 0 {
				level = visibility.Private
			}
			return fmt.Sprintf(`{"item_id":%q,"item_type":"post","owner_id":%q,"visibility":%q}`, uuid(n), uuid(n%productUsers), level)
		})
	}
	batch("blocks", 0, func(n int) string { return fmt.Sprintf(`{"blocker_id":%q,"blocked_id":%q}`, uuid(n), uuid(n+1)) })
}

const clients = 64

// use sends signed-in users' likes, unlikes, saves, views and feeds, each to any instance.
func use(t *testing.T, fronts []front) {
	rng := rand.New(rand.NewPCG(1, 1))
	anyItem := func() int { return rng.IntN([]int{100, productItems}[rng.IntN(2)]) }
	calls, ctx := errgroup.WithContext(t.Context())
	calls.SetLimit(clients)
	for i := range 12_800 {
		user, item, status := rng.IntN(productUsers), anyItem(), http.StatusOK
		owner := item % productUsers
		if item%privateEvery == 0 && user != owner || min(user, owner) < productBlocks && max(user-owner, owner-user) == 1 {
			status = http.StatusNotFound
		}
		route, body := "POST /v1/like", fmt.Sprintf(`{"item_id":%q,"item_type":"post"}`, uuid(item))
		switch {
		case i%100 == 0:
			route, body, status = "GET /v1/reactions?item_type=post&item_ids="+uuid(item), "", http.StatusOK
			for range 19 {
				route += "," + uuid(anyItem())
			}
		case i%2 == 0:
			route, body = "POST /v1/view", fmt.Sprintf(`{"item_id":%q,"item_type":"post","event_id":%q}`, uuid(item), uuid(int(rng.Uint32())))
		case i%10 == 1:
			route, status = "DELETE /v1/like", http.StatusOK // a user can always withdraw a like
		case i%10 == 3:
			route = "POST /v1/save"
		}
		f := fronts[rng.IntN(4)%len(fronts)]
		calls.Go(func() error { return f.call(ctx, user, auth.User, route, body, status) })
	}
	require.NoError(t, calls.Wait())
}

func (d meteredDatabase) CatalogRows(ctx context.Context, q visibility.RowQuery) ([]visibility.Item, []visibility.Tie, error) {
	items, ties, err := d.Store.CatalogRows(ctx, q)
	d.meter(itemsRead, len(q.Items))
	d.meter(catalogRead, len(q.Items)+len(ties))
	d.meter(tieLookups, len(q.BlocksOf)+len(q.FollowsOf))
	return items, ties, err
}

func (d meteredDatabase) WriteCatalog(ctx context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	d.meter(catalogWritten, len(b.Rows))
	return d.Store.WriteCatalog(ctx, b)
}

func (d meteredDatabase) Names(ctx context.Context, keys []int64) ([]ids.Entry, error) {
	d.meter(catalogRead, len(keys))
	return d.Store.Names(ctx, keys)
}

func (d meteredDatabase) AddNames(ctx context.Context, entries []ids.Entry) ([]ids.Entry, error) {
	d.meter(catalogWritten, len(entries))
	return d.Store.AddNames(ctx, entries)
}
