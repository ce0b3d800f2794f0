package hostingtest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/porttest"
)

// spoolALike takes the database away, and has a like of post 2 accepted.
func (s *site) spoolALike(server *fleet.Server) {
	s.t.Helper()
	s.awaitLikes(server.URL, 2, 0)
	s.postgres.Down(s.t)
	s.until("^202 ", server.URL+"/v1/like", post(2))
}

func (s *site) refusedStart(args ...string) string {
	s.t.Helper()
	return s.run(1, append([]string{"serve", "--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"}, args...)...)
}

func TestARestartDuringAnOutage(t *testing.T) {
	t.Parallel()
	for tier, readiness := range map[int]string{1: "^503 ", 2: "^200 "} {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			t.Parallel()
			s := onPostgres(t, tier)
			server := s.serve()
			s.like(server.URL, 1)
			if tier == 2 {
				s.spoolALike(server)
			} else {
				s.postgres.Down(t)
			}
			require.NoError(t, server.Kill())
			require.Contains(t, s.refusedStart("--data", t.TempDir()), "check that the server is running", "a first start")
			require.Contains(t, s.refusedStart("--dsn", "postgres://u@"+s.postgres.Addr()+"/other"), "check that the server is running")

			require.NoError(t, server.Launch())
			s.until(readiness+`.*"postgres":\{"ok":false`, server.URL+"/readyz", "")
			require.Regexp(t, "^200 ", s.ask(server.URL+"/healthz", ""))
			require.Regexp(t, "^503 ", s.ask(server.URL+"/v1/like", post(3)))

			s.postgres.Up(t)
			s.like(server.URL, 4)
			s.awaitLikes(server.URL, 1, 1)
			s.awaitLikes(server.URL, 2, tier-1)
			s.awaitLikes(server.URL, 3, 0)
		})
	}
}

func TestAStartDuringAnOutageSkipsNoCheck(t *testing.T) {
	t.Parallel()
	for _, tier := range []int{1, 2} {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			t.Parallel()
			s := onPostgres(t, tier)
			server := s.serve()
			require.NoError(t, server.Kill())
			s.postgres.Down(t)
			server.With("LIKECTL_ITEMS_TYPES={post: 2}") // the number of reels
			require.NoError(t, server.Launch())
			s.until("^200 ", server.URL+"/healthz", "")
			s.postgres.Up(t)
			s.awaitLog(server, "the item type post is 2")
			require.Regexp(t, "^503 ", s.ask(server.URL+"/v1/like", post(1)))
			require.Regexp(t, "^503 ", s.ask(server.URL+"/v1/count?item_type=post&item_id=1", ""))
		})
	}
}

func TestARefusedLoginIsNoOutage(t *testing.T) {
	t.Parallel()
	s := onPostgres(t, 1)
	require.NoError(t, s.serve().Kill())
	database := s.dsn[strings.LastIndex(s.dsn, "/"):]
	require.Contains(t, s.refusedStart("--dsn", "postgres://nobody:wrong@"+s.postgres.Addr()+database), "nobody")
}

func TestASpoolThatWasLeftBehindIsReported(t *testing.T) {
	t.Parallel()
	s, file := onPostgres(t, 2), filepath.Join(t.TempDir(), "likes.backup")
	folder := t.TempDir()
	leaving := s.serve("--data", folder)
	s.like(leaving.URL, 1)
	worker := s.serve("--data", t.TempDir(), "--roles", "reconciler")
	require.NoError(t, worker.Kill())
	s.spoolALike(leaving)
	require.NoError(t, leaving.Stop())
	said, err := leaving.Log()
	require.NoError(t, err)
	require.Contains(t, said, "stopped: accepted writes still wait in the spool")
	s.postgres.Up(t)
	// A stall may have made the instance spool and report the first like.
	const twoDaysPass = "update likectl_peers set heard = heard - interval '2 days', state = state::jsonb - 'spooled'"
	s.sql(twoDaysPass)
	require.NotContains(t, s.run(0, "migrate", "status"), strings.TrimPrefix(worker.AdminURL, "http://"), "a worker spools nothing")
	require.NoError(t, s.serve().Stop()) // this prunes the list of instances

	name := regexp.MustCompile(`\S+,` + strings.TrimPrefix(leaving.AdminURL, "http://") + `,\S+`).FindString(s.run(0, "backup", file))
	require.NotEmpty(t, name, "the backup warns")
	require.Contains(t, s.output("doctor"), "WARN  unknown spool")
	require.Regexp(t, `2 +unknown +silent`, s.run(0, "migrate", "status"))
	metrics := porttest.MustAddr(t)
	staying := s.serve("--metrics-listen", metrics)
	s.until("likectl_unknown_spools [1-9]", "http://"+metrics+"/metrics", "")
	require.Contains(t, s.run(0, "backup", file, "--admin", staying.AdminURL), "unknown spool")

	require.Contains(t, s.run(2, "serve", "--data", folder, "--tier", "1"), "miss the likes in its spools")

	require.NoError(t, leaving.Start(t.Context()))
	s.awaitLikes(staying.URL, 2, 1)
	require.NotContains(t, s.run(0, "backup", file), name)

	require.NoError(t, leaving.Kill())
	s.sql(twoDaysPass)
	require.Contains(t, s.run(0, "migrate", "evict", name, "--execute"), name+" was evicted")
	require.NotContains(t, s.run(0, "backup", file), name)
}

func TestAdviceWorksInAPod(t *testing.T) {
	t.Parallel()
	s, volume := onPostgres(t, 1), t.TempDir()
	s.set("KUBERNETES_SERVICE_HOST=127.0.0.1", "LIKECTL_TIER=", "LIKECTL_DATA="+volume)
	require.NoError(t, os.Chmod(volume, 0o777|os.ModeSetgid))
	require.Contains(t, s.output("doctor"), "OK    data folder")

	target := fleet.TempFile(t, "target.yaml", fmt.Sprintf("tier: 2\nredis: {addrs: [%q], timeout: 5s}", containers.StartRedis(t).Addr()))
	advice := s.run(0, "migrate", "run", "--to", "2", "--target", target, "--execute")
	require.Regexp(t, `from\smigrationTarget\sinto\sconfig`, advice)
	require.NotContains(t, advice, "start likectl with")
}
