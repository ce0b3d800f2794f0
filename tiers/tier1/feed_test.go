package tier1_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/api/versiontoken"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/tiers"
)

// meteredStore counts the statements that read several counters.
type meteredStore struct {
	*postgres.Store
	indexed    bool
	statements atomic.Int64
}

func (s *meteredStore) IndexedByItem(context.Context) bool { return s.indexed }

func (s *meteredStore) ReadPages(ctx context.Context, queries []*store.PageQuery, out []store.PageResult) error {
	s.statements.Add(1)
	return s.Store.ReadPages(ctx, queries, out)
}

func (s *meteredStore) MixedCounts(ctx context.Context, keys []store.Key, out []store.CountRow) error {
	s.statements.Add(1)
	return s.Store.MixedCounts(ctx, keys, out)
}

func (s *meteredStore) MixedRegisters(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	s.statements.Add(1)
	return s.Store.MixedRegisters(ctx, edges, out)
}

func TestAFeedIsOneStatement(t *testing.T) {
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	pg, err := postgres.Open(t.Context(), postgres.Config{DSN: dsn, MaxConns: 6, StatementTimeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, pg.Close()) })
	db, secret, log := &meteredStore{Store: pg}, []byte("0123456789abcdef0123456789abcdef"), slog.New(slog.DiscardHandler)
	s := start(t, db, tiers.Postgres, 1, limits)
	authority, err := auth.New(auth.Default(secret))
	require.NoError(t, err)
	versions, err := versiontoken.New(secret)
	require.NoError(t, err)
	api, err := httpapi.New(httpapi.Config{
		Service: s, Auth: authority, Versions: versions, Types: likes.DefaultItemTypes(),
		Health: httpapi.NewHealth(log, nil), Limits: httpapi.DefaultLimits(), Logger: log,
	})
	require.NoError(t, err)
	react := func(op likes.Op, c likes.Counter, user likes.UserID, item likes.ItemID) {
		edge := likes.Edge{Counter: c, User: user, Item: likes.Item{Type: 1, ID: item}}
		require.NoError(t, s.Apply(t.Context(), []likes.Mutation{{Op: op, Edge: edge}})[0].Err)
	}
	react(likes.Set, likes.Likes, 7, 1)
	react(likes.Set, likes.Likes, 8, 1)
	react(likes.Set, likes.Saves, 7, 2)
	react(likes.Set, likes.Likes, 7, 3)
	react(likes.Clear, likes.Likes, 7, 3)
	token, err := authority.Mint(7, auth.User, time.Hour)
	require.NoError(t, err)

	for indexed, statements := range map[bool]int64{true: 1, false: 2} {
		db.indexed = indexed
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/v1/reactions?item_type=post&item_ids=1,2,3&counter_types=likes,saves", nil)
		r.Header.Set("Authorization", "Bearer "+token)
		api.ServeHTTP(w, r)
		require.Contains(t, w.Body.String(), `{"post:1":{"likes":2,"saves":0},"post:2":{"likes":0,"saves":1},"post:3":{"likes":0,"saves":0}},`+
			`"mine":{"post:1":["likes"],"post:2":["saves"],"post:3":[]}`)
		require.Equal(t, statements, db.statements.Swap(0))
	}
}
