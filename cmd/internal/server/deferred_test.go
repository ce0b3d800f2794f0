package server

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestLikesWaitForTheDictionary(t *testing.T) {
	t.Parallel()
	db := containers.SharedPostgres(t)
	for _, tier := range []string{"2", "3"} {
		t.Run(tier, func(t *testing.T) {
			proxy, dsn := containers.NewProxy(t, db.Addr()), db.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
			s := serveText(t, tier, map[string]any{
				"postgres.dsn": strings.Replace(dsn, db.Addr(), proxy.Addr(), 1), "erase.api": true,
				"counters": map[string]any{"up": map[string]any{"id": 10, "kind": "set", "group": "vote"}, "down": map[string]any{"id": 11, "kind": "set", "group": "vote"}},
			})[0]
			const erased = "erased@example.com"
			c, ann := caller{t, s, "backend"}, caller{t, s, "ann"}
			elsewhere := s.cfg // so that the server has not cached the user
			elsewhere.Postgres.DSN = config.Secret(dsn)
			command, err := service.Assemble(t.Context(), elsewhere, service.Options{})
			require.NoError(t, err)
			defer func() { require.NoError(t, command.Close(t.Context())) }()
			require.Eventually(t, s.host.Serving().Visibility.Unrestricted, time.Minute, 20*time.Millisecond)

			const sharer = "sharer"
			c.as(sharer).write("POST", "/v1/like", post("old"))
			c.as("bob").write("POST", "/v1/like", post("old"))
			sharerKey, old := likes.UserID(c.key(ids.Users, sharer)), likes.ItemID(c.key(ids.Items, "old"))

			proxy.Down(t)
			eraseUser(t, command.Tier.Erasures, sharerKey) // the server cannot learn of it
			for _, name := range []string{sharer, "bob"} {
				c.as(name).until("202 ", "POST", "/v1/share", post("old", `"event_id":"`+likes.NewEventID(time.Now()).String()+`"`))
			}
			ann.until("202 ", "POST", "/v1/like", post("new"))
			for _, vote := range []string{"up", "down"} {
				ann.until("202 ", "POST", "/v1/like", `{"item_type":"post","item_id":"new","counter":"`+vote+`"}`)
			}
			c.as(erased).until("202 ", "POST", "/v1/like", post("new"))
			user, err := service.Key[likes.UserID](t.Context(), command.Codec, ids.Users, ids.Create, erased)
			require.NoError(t, err)
			eraseUser(t, command.Tier.Erasures, user)
			proxy.Up(t)

			require.NoError(t, s.assembly().Barrier(t.Context()))
			shares, err := command.Databases.Region().Counts(t.Context(), []store.Key{{Counter: likes.Shares, Item: likes.Item{Type: 1, ID: old}}})
			require.NoError(t, err)
			require.EqualValues(t, 1, shares[0].N, "only the share of the user who is not erased counts")
			c.until(`{"likes":1,"up":0,"down":1}`, "GET", "/v1/count?item_type=post&item_id=new&counter_types=likes,up,down", "")
			c.until(`"user_id":"ann"`, "GET", "/v1/likers?item_type=post&item_id=new", "")
			require.Eventually(t, func() bool {
				file, err1 := os.ReadFile(spool.PathIn(s.cfg.Data))
				wal, err2 := os.ReadFile(spool.PathIn(s.cfg.Data) + "-wal")
				return errors.Join(err1, err2) == nil && !bytes.Contains(append(file, wal...), []byte(erased))
			}, time.Minute, 20*time.Millisecond, "the spool keeps the erased user's id")
		})
	}
}
