package apptest

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/likectltest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// production is an application's real configuration. Nothing listens at its addresses, and the webhook's file is missing.
const production = `
tier: 3
listen: 127.0.0.1:1
data: /nowhere
stop_delay: 5m
redis: {addrs: [127.0.0.1:1]}
kafka: {addrs: [127.0.0.1:1]}
auth: {issuer: shop}
items: {types: {song: 1}}
counters: {clap: {id: 10, kind: set}}
changes:
  enabled: true
  webhooks: [{url: "http://127.0.0.1:1", secret_file: /nowhere/webhook}]
`

var noWebhooks = map[string]string{"LIKECTL_CHANGES_WEBHOOKS": "[]"}

func productionFile(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "likectl.yaml")
	require.NoError(t, os.WriteFile(file, []byte(production), 0o600))
	return file
}

// requireFirstLike checks that an item had no reactions, and that the client reads its own at once.
func requireFirstLike(t *testing.T, c *likectl.Client, user string, item likectl.Item, counter string) {
	t.Helper()
	_, err := c.React(t.Context(), user, item, counter)
	require.NoError(t, err)
	page, err := c.Reactions(t.Context(), user, []likectl.Item{item}, counter)
	require.NoError(t, err)
	require.Equal(t, map[string]int64{counter: 1}, page[0].Counts)
	require.True(t, page[0].Mine[counter])
}

var (
	post = likectl.Item{Type: "post", ID: "hello"}
	song = likectl.Item{Type: "song", ID: "7"}
)

func TestServicesOfEveryTierRunSideBySide(t *testing.T) {
	binary := tiertest.Build(t)
	t.Setenv("LIKECTL_POSTGRES_DSN", "postgres://127.0.0.1:1/dev")
	services := make([]*likectltest.Service, longtest.Pick(4, 5))
	for i := range services {
		services[i] = likectltest.Start(t, likectltest.Options{Tier: i + 1, Binary: binary})
	}
	for i, s := range services {
		requireFirstLike(t, s.Client, fmt.Sprint("user ", i), post, "likes")
		require.Contains(t, tiertest.Likectl(t, binary, nil, "ready", "--admin", s.URL), fmt.Sprint("ready, mode 1, tier ", i+1))
	}
}

func TestStartTakesAProductionFileAndStopsWithTheTest(t *testing.T) {
	var s *likectltest.Service
	t.Run("app", func(t *testing.T) {
		s = likectltest.Start(t, likectltest.Options{Config: productionFile(t), Env: noWebhooks, Binary: tiertest.Build(t)})
		own, err := likectl.Dial(t.Context(), s.URL, likectl.Options{Secret: s.Secret, Issuer: "shop"})
		require.NoError(t, err)
		defer own.Close()
		requireFirstLike(t, own, "1", song, "clap")
		requireFirstLike(t, s.Client, "1", song, "likes")
	})
	_, err := s.Like(t.Context(), "1", song)
	require.ErrorIs(t, err, likectl.ErrUnavailable)
}

// doomed records the message with which a test is ended.
type doomed struct {
	testing.TB
	message string
}

func (d *doomed) Fatalf(format string, args ...any) {
	d.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestAFailedStartNamesItsCause(t *testing.T) {
	binary := tiertest.Build(t)
	for want, o := range map[string]likectltest.Options{
		`"likectl-missing".*not found.*make install`: {Binary: "likectl-missing"},
		`echo printed no address`:                    {Binary: "echo"},
		`exit status 2\n.*tier: want 1 to 5`:         {Binary: binary, Tier: 9},
		`missing.yaml does not exist`:                {Binary: binary, Config: "missing.yaml"},
		`/nowhere/webhook`:                           {Binary: binary, Config: productionFile(t)},
	} {
		test, ended := &doomed{TB: t}, make(chan struct{})
		go func() {
			defer close(ended)
			likectltest.Start(test, o)
		}()
		<-ended
		require.Regexp(t, want, test.message)
	}
}
