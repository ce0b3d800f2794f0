package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/datadir"
	containers "likectl/testcontainers"
)

func TestAFolderThatServesPostgres(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.leaveSQLite()
	s.writeFile("walk.yaml", strings.Replace(walkConfig, "embedded: true", fmt.Sprintf("postgres: {dsn: %q}", containers.SharedPostgres(t).Database(t)), 1))
	s.run("schema", "up")

	t.Run("commands go to its server", func(t *testing.T) {
		s.start()
		s.act()
		for _, command := range []string{"backup file", "export", "retract --user 9", "merge-items --from post:8 --into post:9", "erase --user 9"} {
			out, err := s.withFolderOnly(strings.Fields(command)...)
			require.NoError(t, err, out)
			require.Regexp(t, `postgres.*, store [0-9a-f]{16}`, out, command)
		}
	})
	t.Run("and to the next after an overlap", func(t *testing.T) {
		s.start()
		next := newService(t, 1)
		next.dir = s.dir
		next.start()
		s.stop(os.Interrupt)
		require.Eventually(t, func() bool {
			found, _ := datadir.Running(filepath.Join(s.dir, s.data))
			return found.Admin == next.admin
		}, time.Minute, 10*time.Millisecond)
	})
	t.Run("the leftover store needs --embedded", func(t *testing.T) {
		for _, command := range []string{"erase --user 7", "backup leftover", "import leftover.csv --create", "serve --listen " + s.api + " --admin-listen " + s.admin} {
			out, err := s.withFolderOnly(strings.Fields(command)...)
			require.EqualError(t, err, "exit status 2", out)
			require.Regexp(t, `last\s+served\s+postgres`, out)
		}
		out, err := s.withFolderOnly("export", "--embedded")
		require.NoError(t, err, out)
		require.Contains(t, out, "\n7,post,1,")
	})
	for _, command := range []string{"schema up", "schema status", "doctor"} {
		t.Run(command+" does not vouch for it", func(t *testing.T) {
			out, err := s.withFolderOnly(strings.Fields(command)...)
			require.Error(t, err, out)
			require.Regexp(t, `last\s+served\s+postgres`, out)
		})
	}
}

func TestTwoStoresOnOneRedis(t *testing.T) {
	t.Parallel()
	on, _ := newService(t, 2).newRedis()
	first, second := newService(t, 2), newService(t, 2)
	pg := containers.SharedPostgres(t)
	for _, s := range []*service{first, second} {
		s.writeFile("walk.yaml", fmt.Sprintf("{postgres: {dsn: %q}, redis: {addrs: [%q], timeout: 5s}, limits: {enabled: false}}", pg.Database(t), on.redis.Addr()))
		s.run("schema", "up")
		s.token = strings.TrimSpace(s.run("token", "--user", "1", "--scope", "service", "--create"))
	}
	const count, own = "/v1/count?item_type=post&item_id=1", "/v1/has_liked?item_type=post&item_ids=1&user_id=7"
	requireNoLike := func() {
		t.Helper()
		require.Contains(t, second.request(t, "GET", count, ""), `"likes":0`)
		require.Contains(t, second.request(t, "GET", own, ""), `"1":false`)
	}
	first.start()
	require.Eventually(t, func() bool {
		first.until("200 OK", "POST", "/v1/like", bodyOf(edge{"7", "1", "likes"}))
		first.until(`"likes":1`, "GET", count, "")
		return on.cache.TTL(t.Context(), "i:1:1").Val() > 30*time.Second
	}, time.Minute, 100*time.Millisecond)

	second.server = second.command("serve", "--listen", second.api, "--admin-listen", second.admin)
	require.NoError(t, second.server.Start())
	second.until("200 OK", "GET", "/readyz", "")
	second.in(second.admin, func() { second.until(`likectl_backend_up{backend="redis"} 0`, "GET", "/metrics", "") })
	requireNoLike()
	second.stop(os.Interrupt)
	out, err := second.begin("doctor")()
	require.Regexp(t, `another\s+store`, fmt.Sprint(out, err))

	// The marker is evicted while the first store is stopped, and its entries stay.
	first.stop(os.Interrupt)
	require.NoError(t, on.cache.Del(t.Context(), "owner").Err())
	second.start()
	requireNoLike()
}

func TestACloneGetsANewIdentity(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.leaveSQLite()
	identity := func(args ...string) string {
		return regexp.MustCompile(`store [0-9a-f]{16}`).FindString(s.must(s.withFolderOnly(append([]string{"schema", "identity"}, args...)...)))
	}
	restore := func(into string) {
		s.must(s.withFolderOnly("backup", into+".backup"))
		s.data = into
		s.must(s.withFolderOnly("restore", into+".backup"))
	}
	original := identity()
	restore("clone")
	require.Equal(t, original, identity())
	renewed := identity("--new")
	require.NotEqual(t, original, renewed)
	restore("restored")
	require.Equal(t, renewed, identity())
}

// withFolderOnly runs a command that names nothing but the data folder, and returns all its output.
func (s *service) withFolderOnly(args ...string) (string, error) {
	likectl := s.program("LIKECTL_LISTEN="+s.api, "LIKECTL_ADMIN_LISTEN="+s.admin)
	cmd := likectl.Command(s.t.Context(), append(args, "--data", s.data)...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// leaveSQLite leaves the store of a first try in the data folder.
func (s *service) leaveSQLite() {
	s.writeFile("leftover.csv", "user_id,item_type,item_id\n7,post,1\n")
	out, err := s.withFolderOnly("import", "leftover.csv", "--create", "--embedded")
	require.NoError(s.t, err, out)
}
