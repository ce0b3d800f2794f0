package tier2_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/api/versiontoken"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/substitute"
	"likectl/testcontainers/support/configtest"
	"likectl/tiers"
	"likectl/tiers/tier2"
)

// table is a primary with a count of every item that nobody changes.
type table struct{ tier2.Primary }

func (table) Dirty(context.Context, time.Duration, int) ([]store.Dirty, error) { return nil, nil }

func (table) DirtyRows(context.Context, int) (int, time.Duration, error) { return 0, 0, nil }

func (table) State(_ context.Context, keys []store.CacheKey, out []store.CacheValue) error {
	for i, k := range keys {
		out[i] = store.CacheValue{Epoch: 1, Version: 1, N: int64(k.Item.ID) % 10_000}
	}
	return nil
}

// sink is a ResponseWriter that is used again and again.
type sink struct {
	header http.Header
	status int
}

func (s *sink) Header() http.Header         { return s.header }
func (s *sink) Write(b []byte) (int, error) { return len(b), nil }
func (s *sink) WriteHeader(status int)      { s.status = status }

func apiOver(b *testing.B, s likes.Service) *httpapi.API {
	b.Helper()
	versions, err := versiontoken.New(make([]byte, auth.SecretSize))
	require.NoError(b, err)
	logger := slog.New(slog.DiscardHandler)
	api, err := httpapi.New(httpapi.Config{ // without Auth: nobody sends a token
		Service: s, Versions: versions, Types: likes.DefaultItemTypes(), Health: httpapi.NewHealth(logger, nil),
		Limits: httpapi.DefaultLimits(), Logger: logger,
	})
	require.NoError(b, err)
	return api
}

// BenchmarkPage measures reading one count and a page of 50 through the API, from the in-process cache and from a
// Redis substitute.
func BenchmarkPage(b *testing.B) {
	server, err := substitute.Start(b.Context())
	require.NoError(b, err)
	defer server.Close()
	cells, err := redis.Open(b.Context(), configtest.Redis(server.Addr()))
	require.NoError(b, err)
	defer func() { require.NoError(b, cells.Close()) }()
	items := make([]string, 50)
	for i := range items {
		items[i] = fmt.Sprintf(`{"item_id":"%d","item_type":"post"}`, 123456789+7919*i)
	}
	page := `{"items":[` + strings.Join(items, ",") + `]}`
	for name, fresh := range map[string]time.Duration{"near": time.Second, "cached": 1} {
		s, err := tier2.StartTimed(tier2.Deps{Primary: table{}, Cache: cells, Clock: clock.New(1)}, tiers.Tier2(), limits, tier2.Hooks{}, tier2.Timing{LocalFresh: fresh})
		require.NoError(b, err)
		require.Eventually(b, func() bool { l, _ := s.Lag(b.Context()); return !l.Blind }, time.Minute, time.Millisecond)
		api := apiOver(b, s)
		for _, r := range []struct{ name, method, target, body string }{
			{"one", http.MethodGet, "/v1/count?item_id=123456789&item_type=post", ""},
			{"50", http.MethodPost, "/v1/counts", page},
		} {
			b.Run(name+"/"+r.name, func(b *testing.B) {
				text := strings.NewReader(r.body)
				req := httptest.NewRequestWithContext(b.Context(), r.method, r.target, nil)
				req.Body, req.ContentLength = io.NopCloser(text), int64(len(r.body))
				w := &sink{header: http.Header{}}
				b.ReportAllocs()
				before := cpu(b)
				for b.Loop() {
					text.Reset(r.body)
					clear(w.header)
					api.ServeHTTP(w, req)
				}
				b.ReportMetric(float64((cpu(b)-before).Nanoseconds())/1000/float64(b.N), "cpu-us/op")
				require.Equal(b, http.StatusOK, w.status)
			})
		}
		require.NoError(b, s.Close(b.Context()))
	}
}
