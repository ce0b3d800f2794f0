// Package conformancetest runs the same calls against a server and against the service inside a program.
package conformancetest

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/likepgx"
	"likectl/pkg/store/datadir"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
)

func TestMain(m *testing.M) { containers.Main(m) }

var secret = bytes.Repeat([]byte{7}, datadir.SecretSize)

// options equal the file of `likectl config init --short`.
var options = inprocess.Options{
	Counters: map[string]inprocess.Counter{
		"upvote": {ID: 10, Group: "vote", Weight: 1}, "downvote": {ID: 11, Group: "vote", Weight: -1}, "❤️": {ID: 12},
	},
	PublicLikers: []string{"upvote"}, Changes: true, Top: true,
}

func open(t *testing.T, db inprocess.Database, o inprocess.Options) *inprocess.Service {
	t.Helper()
	s, err := inprocess.Open(t.Context(), db, o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close(context.Background())) })
	return s
}

// migratedPool returns a pool of one connection, so that likectl and the test use the same session.
func migratedPool(t *testing.T) *pgxpool.Pool {
	t.Helper()
	config, err := pgxpool.ParseConfig(containers.SharedPostgres(t).Database(t))
	require.NoError(t, err)
	config.MaxConns, config.ConnConfig.RuntimeParams["default_transaction_isolation"] = 1, "serializable"
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	_, err = pool.Exec(t.Context(), "create table edges (own text)")
	require.NoError(t, err)
	require.NoError(t, likepgx.Migrate(t.Context(), pool, "likectl"))
	return pool
}

// serve starts the binary with the short configuration, after the given replacements.
func serve(t *testing.T, data string, replacements ...string) (*likectl.Client, *tiertest.Server) {
	t.Helper()
	bin, file := tiertest.Build(t), filepath.Join(data, "likectl.yaml")
	text := strings.NewReplacer(replacements...).Replace(tiertest.Likectl(t, bin, nil, "config", "init", "--short"))
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	require.NoError(t, os.WriteFile(datadir.SecretIn(data), secret, 0o600))
	server := tiertest.StartServer(t, bin, nil, "-c", file, "--data", data)
	c, err := likectl.Dial(t.Context(), server.URL, likectl.Options{Secret: secret})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c, server
}
