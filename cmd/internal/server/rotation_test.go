package server

import (
	"encoding/hex"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/access/auth"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestTheSecretRotatesWithoutARefusedToken(t *testing.T) {
	dsn := containers.SharedPostgres(t).Database(t)
	_, err := postgres.SchemaUpPartitioned(t.Context(), dsn, 1)
	require.NoError(t, err)
	start := func(secret, second string) *Server {
		t.Setenv("LIKECTL_SECRET", secret)
		return serveText(t, "1", map[string]any{"postgres.dsn": dsn, "auth.second_secret": second})[0]
	}

	// like likes at a server, with a user's token and a version token that the signer has issued.
	versions := map[*Server]string{}
	like := func(at, signer *Server) int {
		token, err := signer.tokens.MintText("ann", auth.User, time.Hour)
		require.NoError(t, err)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+at.Addr()+"/v1/like", strings.NewReader(post("a")))
		require.NoError(t, err)
		r.Close = true
		r.Header.Set("Authorization", "Bearer "+token)
		if at != signer {
			r.Header.Set("Like-Version", versions[signer])
		}
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		versions[at] = response.Header.Get("Like-Version")
		return response.StatusCode
	}

	old, fresh := strings.Repeat("01", auth.SecretSize), strings.Repeat("02", auth.SecretSize)
	first := start(old, "")
	earlier := first
	require.Equal(t, http.StatusOK, like(first, first))
	for _, step := range [][2]string{{old, fresh}, {fresh, old}, {fresh, ""}} {
		restarted := start(step[0], step[1])
		require.Equal(t, http.StatusOK, like(restarted, earlier), step)
		require.Equal(t, http.StatusOK, like(earlier, restarted), step)
		earlier = restarted
	}
	require.Equal(t, http.StatusUnauthorized, like(earlier, first))
}

func TestTheSecretRotatesWhateverInstanceRestarts(t *testing.T) {
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	old, fresh := strings.Repeat("01", auth.SecretSize), strings.Repeat("02", auth.SecretSize)
	configWith := func(secret, second string) config.Config {
		t.Setenv("LIKECTL_SECRET", secret)
		cfg, err := config.Load("", map[string]any{
			"postgres.dsn": dsn, "data": t.TempDir(), "auth.second_secret": second, "listen": "127.0.0.1:0", "admin_listen": "127.0.0.1:0",
		})
		require.NoError(t, err)
		return cfg
	}
	start := func(secret, second string) error {
		s, err := Open(t.Context(), configWith(secret, second), slog.New(slog.DiscardHandler), false)
		if err != nil {
			return err
		}
		return s.Close(t.Context())
	}
	erase := func(secret string) error {
		return service.Target{Config: configWith(secret, "")}.With(t.Context(), service.Options{Erase: true}, func(*service.Service) error { return nil })
	}

	// An instance of the first step restarts during the second.
	for _, step := range [][2]string{{old, ""}, {old, fresh}, {fresh, old}, {old, fresh}} {
		require.NoError(t, start(step[0], step[1]), step)
	}
	require.NoError(t, erase(fresh))
	require.NoError(t, erase(old))
	require.ErrorContains(t, start("", fresh), "set LIKECTL_SECRET")

	require.NoError(t, start(fresh, ""))
	require.ErrorIs(t, erase(old), postgres.ErrOtherSecret)
	require.ErrorIs(t, start(old, ""), postgres.ErrOtherSecret)
}

func TestARotationLeavesNoSecretThatARestoreWouldUse(t *testing.T) {
	for _, dsn := range []string{"", containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)} {
		data := t.TempDir()
		try := func(secret, second string) error {
			t.Setenv("LIKECTL_SECRET", secret)
			cfg, err := config.Load("", map[string]any{
				"postgres.dsn": dsn, "data": data, "auth.second_secret": second, "listen": "127.0.0.1:0", "admin_listen": "127.0.0.1:0",
			})
			require.NoError(t, err)
			s, err := Open(t.Context(), cfg, slog.New(slog.DiscardHandler), false)
			if err != nil {
				return err
			}
			return s.Close(t.Context())
		}
		start := func(secret, second string) { require.NoError(t, try(secret, second)) }

		start("", "")
		file, err := os.ReadFile(datadir.SecretIn(data))
		require.NoError(t, err)
		old, fresh := hex.EncodeToString(file), strings.Repeat("02", auth.SecretSize)
		start("", fresh)
		start(fresh, old)
		start("", fresh) // the first step again
		start(fresh, old)
		require.FileExists(t, datadir.SecretIn(data))

		start(fresh, "")
		require.ErrorContains(t, try("", ""), "LIKECTL_SECRET")
		require.NoFileExists(t, datadir.SecretIn(data))
		retired, err := os.ReadFile(datadir.SecretIn(data) + ".retired-" + datadir.Fingerprint(file))
		require.NoError(t, err)
		require.Equal(t, file, retired)
	}
}
