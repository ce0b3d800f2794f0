package server

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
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
