package server_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/server"
	"likectl/cmd/internal/service"
	"likectl/pkg/access/auth"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/childtest"
)

// patient returns a configuration of a tier for a busy machine. Backends that it does not name run
// in this process.
func patient(tier int, data string) config.Config {
	cfg := config.Default()
	cfg.Tier, cfg.Data, cfg.Listen, cfg.AdminListen = tier, data, "127.0.0.1:0", "127.0.0.1:0"
	cfg.Redis.Timeout, cfg.Kafka.Partitions, cfg.Kafka.Stripes = 10*time.Second, 2, 2
	return cfg
}

// caller returns a function that sends a request to a server as a user. User 0 is a backend.
func caller(t *testing.T, data, address string) func(user likes.UserID, method, path, body string) (int, string) {
	t.Helper()
	secret, err := datadir.LoadSecret(data)
	require.NoError(t, err)
	tokens, err := auth.New(auth.Default(secret))
	require.NoError(t, err)
	return func(user likes.UserID, method, path, body string) (int, string) {
		scope := auth.User
		if user == 0 {
			user, scope = 1, auth.Service
		}
		token, err := tokens.Mint(user, scope, time.Hour)
		require.NoError(t, err)
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, strings.NewReader(body))
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode, string(text)
	}
}

func eventually(t *testing.T, what string, so func() bool) {
	t.Helper()
	require.Eventually(t, so, time.Minute, 50*time.Millisecond, what)
}

const openItem, privateItem = `"item_type":"post","item_id":"1"`, `"item_type":"post","item_id":"2"`

func TestAFullDiskIsReportedByReadyzAndDoctor(t *testing.T) {
	t.Parallel()
	const inChild = "LIKECTL_TEST_DISK"
	disk := os.Getenv(inChild)
	if disk == "" { // only a process of its own may mount
		self, err := os.Executable()
		require.NoError(t, err)
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `exec "$@" >&2`, "sh", self, "-test.run=^"+t.Name()+"$")
		cmd.Env, cmd.Stderr = append(os.Environ(), inChild+"="+t.TempDir()), t.Output()
		childtest.FullDisk(t, cmd)
		return
	}
	grow, err := childtest.SmallDisk(disk)
	require.NoError(t, err)
	require.NoError(t, grow())
	for _, tier := range []int{2, 3} {
		cfg := patient(tier, filepath.Join(disk, strconv.Itoa(tier)))
		cfg.Embedded = true
		server, stop := startServer(t, cfg, slog.New(slog.DiscardHandler))
		call := caller(t, cfg.Data, server.Addr())
		answers := func(want int, path string) func() bool {
			return func() bool { status, _ := call(1, "GET", path, ""); return status == want }
		}
		like(t, cfg.Data, server.Addr())
		eventually(t, "counted", func() bool { return count(t, server.Addr()) == 1 })

		filler := filepath.Join(disk, "filler")
		require.ErrorIs(t, os.WriteFile(filler, make([]byte, 64<<20), 0o600), syscall.ENOSPC)
		eventually(t, "not ready", answers(http.StatusServiceUnavailable, "/readyz"))
		_, text := call(1, "GET", "/readyz", "")
		require.Contains(t, text, "is full")
		require.True(t, answers(http.StatusOK, "/readyz?exclude=writes&exclude=spool")())
		require.EqualValues(t, 1, count(t, server.Addr()))
		var failed []string
		for _, f := range doctor.Run(t.Context(), cfg, 1).Findings {
			if f.State == doctor.Fail {
				failed = append(failed, f.Check+": "+f.Found)
			}
		}
		require.Contains(t, failed, "disk: 0 bytes of 64.0 MiB free")

		require.NoError(t, os.Remove(filler))
		eventually(t, "ready again", answers(http.StatusOK, "/readyz"))
		status, text := call(2, "POST", "/v1/like", "{"+openItem+"}")
		require.Less(t, status, 300, text)
		stop()
	}
}

func TestOnPostgres(t *testing.T) {
	t.Parallel()
	db := containers.SharedPostgres(t)
	for _, tier := range []int{2, 3} {
		t.Run("open items are served without it at tier "+strconv.Itoa(tier), func(t *testing.T) {
			t.Parallel()
			servesOpenItems(t, tier, db.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp))
		})
	}
	t.Run("another tier's database is refused", func(t *testing.T) {
		cfg := patient(4, t.TempDir())
		cfg.Postgres.DSN = config.Secret(db.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp))
		s, err := postgres.Open(t.Context(), cfg.Postgres.Store(cfg.Postgres.DSN))
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		require.NoError(t, service.Refusal(t.Context(), cfg))
		placed, err := s.Placements(t.Context())
		require.NoError(t, err)
		require.Empty(t, placed, "a check records nothing")

		require.NoError(t, s.Place(t.Context(), store.Placement{Topic: cfg.Kafka.Topic, Layout: cfg.Layout(), Keyspace: cfg.Cassandra.Keyspace}))
		require.NoError(t, service.Refusal(t.Context(), cfg))
		cfg.Kafka.Stripes = 1
		require.ErrorContains(t, service.Refusal(t.Context(), cfg), "kafka.stripes 2")
		cfg.Tier = 1
		_, err = server.Open(t.Context(), cfg, slog.New(slog.DiscardHandler), false)
		require.ErrorIs(t, err, likes.ErrInvalid)
		require.EqualError(t, service.Refusal(t.Context(), cfg), err.Error())
	})
}

func servesOpenItems(t *testing.T, tier int, dsn string) {
	address, err := url.Parse(dsn)
	require.NoError(t, err)
	proxy := containers.NewProxy(t, address.Host)
	address.Host = proxy.Addr()
	cfg := patient(tier, t.TempDir())
	cfg.Postgres.DSN = config.Secret(address.String())
	server, stop := startServer(t, cfg, slog.New(slog.DiscardHandler))
	defer stop()
	defer proxy.Up(t)
	call := caller(t, cfg.Data, server.Addr())
	status, text := call(0, "PUT", "/v1/items", "{"+privateItem+`,"owner_id":"7","visibility":"private"}`)
	require.Equal(t, http.StatusOK, status, text)
	like(t, cfg.Data, server.Addr())
	eventually(t, "counted", func() bool { return count(t, server.Addr()) == 1 })

	// Every request is of a user whom the server has not seen, so no decision is cached.
	last := likes.UserID(100)
	stranger := func() likes.UserID { last++; return last }
	readyzSays := func(want string) bool { _, text := call(1, "GET", "/readyz", ""); return strings.Contains(text, want) }
	eventually(t, "the restricted items were listed before the outage", func() bool {
		proxy.Down(t)
		eventually(t, "down", func() bool {
			call(stranger(), "GET", "/v1/count?item_type=post&item_id=2", "")
			return readyzSays(`"postgres":{"ok":false`)
		})
		if readyzSays("items that are not restricted go on") {
			return true
		}
		proxy.Up(t)
		eventually(t, "up", func() bool { return readyzSays(`"mode":1`) })
		return false
	})

	user := stranger()
	status, text = call(user, "POST", "/v1/like", "{"+openItem+"}")
	require.Equal(t, http.StatusAccepted, status, text)
	status, text = call(user, "POST", "/v1/like", "{"+privateItem+"}")
	require.Equal(t, http.StatusServiceUnavailable, status, text)

	status, text = call(stranger(), "GET", "/v1/counts?item_type=post&item_ids=1,2", "")
	require.Equal(t, http.StatusOK, status, text)
	require.Regexp(t, `"counts":\{"post:1":\{"likes":[12].*"errors":\{"post:2":[^}]*unavailable`, text)
	status, text = call(user, "GET", "/v1/has_liked?item_type=post&item_ids=1,2", "")
	require.Equal(t, http.StatusOK, status, text)
	require.Regexp(t, `"liked":\{"1":true\}.*"errors":\{"2":[^}]*unavailable`, text)
	const op = `{"action":"like","user_id":"50",`
	status, text = call(0, "POST", "/v1/likes:batch", `{"ops":[`+op+openItem+"},"+op+privateItem+"}]}")
	require.Less(t, status, 300, text)
	require.Regexp(t, `accepted.*unavailable`, text)
}
