package server

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/access/auth"
	"likectl/pkg/base/retry"
	"likectl/pkg/client"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// setups are the embedded tiers, and tier 1 on Postgres.
var setups = []string{"1", "2", "3", "4", "5", "postgres"}

// serveText starts a setup with text ids, and returns its servers: the home region first.
func serveText(t *testing.T, setup string, more map[string]any) []*Server {
	t.Helper()
	settings := map[string]any{
		"data": filepath.Join(t.TempDir(), "data"), "listen": "127.0.0.1:0", "admin_listen": "127.0.0.1:0", "ids.users": "text", "ids.items": "text",
		"limits.enabled": false, "near.fresh": "20ms", "visibility.cache": "20ms", "live.interval": "20ms", "redis.timeout": "2s",
		"kafka.partitions": 4, "kafka.stripes": 2, "http.request_timeout": "14s", "http.max_wait": "10s", "http.min_version_wait": "10s",
	}
	for key, value := range more {
		settings[key] = value
	}
	if setup == "postgres" {
		dsn := containers.SharedPostgres(t).Database(t)
		_, err := postgres.SchemaUpPartitioned(t.Context(), dsn, 2)
		require.NoError(t, err)
		settings["postgres.dsn"] = dsn
	} else {
		settings["tier"], settings["embedded"] = setup, more["postgres.dsn"] == nil
	}
	file, _ := settings["file"].(string) // only a file keeps the case of names
	delete(settings, "file")
	cfg, err := config.Load(file, settings)
	require.NoError(t, err)
	first, err := Open(t.Context(), cfg, slog.New(slog.DiscardHandler), false)
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() { ended <- first.Serve(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
	for _, s := range first.regions() {
		require.Eventually(t, func() bool { return s.host.Serving().Ready(t.Context()) == nil }, 2*time.Minute, 20*time.Millisecond)
	}
	return first.regions()
}

func collideHashes(t *testing.T) {
	t.Helper()
	service.Collide = true
	t.Cleanup(func() { service.Collide = false })
}

// settle returns when a server's reads show all that it has acknowledged.
func settle(ctx context.Context, a *service.Assembly) error {
	for stored := (time.Time{}); a.Tier.Applied != nil && (stored.IsZero() || !a.Tier.Applied().After(stored)); {
		if stored.IsZero() && tiertest.Applied(ctx, a.Tier, &a.Stores) == nil {
			stored = time.Now()
		}
		if err := retry.Sleep(ctx, 40*time.Millisecond); err != nil {
			return err
		}
	}
	if a.Tier.Flush != nil {
		if _, err := a.Tier.Flush(ctx); err != nil {
			return err
		}
	}
	if !a.Config.Needs().Cache {
		return nil
	}
	return retry.Sleep(ctx, 2*a.Config.Near.Fresh)
}

// awkward spells numbers as ids that need escaping everywhere.
type awkward struct{}

const awkwardPrefix = `https://é.example/?a=1,2&b="'<+ %2C\#`

func (awkward) Text(_ ids.Kind, id int64) string { return fmt.Sprint(awkwardPrefix, id) }

func (awkward) ID(_ ids.Kind, text string) int64 {
	id, _ := likes.ParseID(strings.TrimPrefix(text, awkwardPrefix))
	return id
}

// byNumber lists in the order of the numbers, as the suite expects. Text ids have no order.
type byNumber struct{ *client.Client }

// Contract has no tier, since a client cannot audit the stores.
func (s byNumber) Contract() likes.Contract {
	c := s.Client.Contract()
	c.Tier = 0
	return c
}

func (s byNumber) Likers(ctx context.Context, c likes.Counter, item likes.Item, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	return listing.Likers(ctx, sorted(s), c, item, cur, limit)
}

func (s byNumber) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	return listing.LikedBy(ctx, sorted(s), c, user, cur, limit)
}

type sorted byNumber

func (s sorted) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error) {
	return sortedAfter(likes.Edge{User: after}, limit, func(a, b likes.Edge) int { return cmp.Compare(a.User, b.User) },
		func(cur likes.Cursor, n int) ([]likes.Member, likes.Cursor, error) {
			return s.Client.Likers(ctx, c, item, cur, n)
		})
}

func (s sorted) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error) {
	return sortedAfter(likes.Edge{Item: after}, limit,
		func(a, b likes.Edge) int {
			return cmp.Or(cmp.Compare(a.Item.Type, b.Item.Type), cmp.Compare(b.Item.ID, a.Item.ID))
		},
		func(cur likes.Cursor, n int) ([]likes.Member, likes.Cursor, error) {
			return s.Client.LikedBy(ctx, c, user, cur, n)
		})
}

func sortedAfter(after likes.Edge, limit int, order func(a, b likes.Edge) int, read func(likes.Cursor, int) ([]likes.Member, likes.Cursor, error)) (all []likes.Member, err error) {
	for cur, more := likes.Cursor(""), true; more; more = cur != "" {
		var page []likes.Member
		if page, cur, err = read(cur, min(max(10*limit, 20), likes.MaxPage)); err != nil {
			return nil, err
		}
		all = append(all, page...)
	}
	all = slices.DeleteFunc(all, func(m likes.Member) bool { return order(m.Edge, after) <= 0 })
	slices.SortFunc(all, func(a, b likes.Member) int { return order(a.Edge, b.Edge) })
	return all[:min(len(all), limit)], nil
}

func TestTextIDsConform(t *testing.T) {
	for _, setup := range setups {
		t.Run(setup, func(t *testing.T) {
			if setup != "1" {
				longtest.Only(t, "ids")
			}
			conformWithTextIDs(t, setup, nil, false)
		})
	}
}

func conformWithTextIDs(t *testing.T, setup string, settings map[string]any, brief bool) {
	collideHashes(t)
	servers := serveText(t, setup, settings)
	s := servers[len(servers)-1] // at tier 5, one that has to ask the home region
	token, err := s.tokens.MintText("backend", auth.Service, time.Hour)
	require.NoError(t, err)
	cfg := client.Default("http://"+s.Addr(), client.Static(token))
	cfg.Timeout = time.Minute
	c, err := client.Open(t.Context(), cfg)
	require.NoError(t, err)
	defer c.Close()
	tiertest.Run(t, tiertest.Harness{Open: func(_ testing.TB, n int) *tiertest.Cluster {
		return &tiertest.Cluster{
			Services: slices.Repeat([]likes.Service{byNumber{c.WithNames(awkward{})}}, n), Remote: true, Brief: brief,
			Settle: func(ctx context.Context) error { return settle(ctx, s.assembly()) },
		}
	}})
}
