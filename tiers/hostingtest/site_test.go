package hostingtest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/tiers/tiertest"
)

func TestMain(m *testing.M) { containers.Main(m) }

// site is an installation that is configured by variables.
type site struct {
	t          *testing.T
	bin, token string
	env        []string
	dsn        string            // bypasses the proxy
	postgres   *containers.Proxy // between likectl and its database
}

func newSite(t *testing.T, env ...string) *site {
	s := &site{t: t, bin: tiertest.Build(t), env: []string{"LIKECTL_SECRET=" + strings.Repeat("3f9a", 16), "LIKECTL_DATA=" + t.TempDir()}}
	s.token = strings.TrimSpace(s.run(0, "token", "--user", "7"))
	s.env = append(s.env, env...)
	return s
}

func onPostgres(t *testing.T, tier int) *site {
	s, pg := newSite(t, fmt.Sprint("LIKECTL_TIER=", tier)), containers.SharedPostgres(t)
	s.dsn = pg.Database(t)
	s.postgres = containers.NewProxy(t, pg.Addr())
	s.env = append(s.env, "LIKECTL_POSTGRES_DSN="+strings.Replace(s.dsn, pg.Addr(), s.postgres.Addr(), 1))
	if tier == 2 {
		s.env = append(s.env, "LIKECTL_REDIS_ADDRS="+containers.StartRedis(t).Addr())
	}
	s.run(0, "schema", "up")
	return s
}

// run requires an exit code of a command, and returns all its output.
func (s *site) run(code int, args ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.bin, args...)
	cmd.Env = append(os.Environ(), s.env...)
	out, _ := cmd.CombinedOutput()
	require.Equal(s.t, code, cmd.ProcessState.ExitCode(), "%v: %s", args, out)
	return string(out)
}

// output is run for a command whose exit code depends on the machine.
func (s *site) output(args ...string) string {
	cmd := exec.CommandContext(s.t.Context(), s.bin, args...)
	cmd.Env = append(os.Environ(), s.env...)
	out, _ := cmd.CombinedOutput()
	return string(out)
}

func (s *site) serve(args ...string) *tiertest.Server {
	s.t.Helper()
	return tiertest.StartServer(s.t, s.bin, slices.Clone(s.env), args...)
}

func (s *site) sql(statement string) {
	s.t.Helper()
	conn, err := pgx.Connect(s.t.Context(), s.dsn)
	require.NoError(s.t, err)
	defer func() { _ = conn.Close(s.t.Context()) }()
	_, err = conn.Exec(s.t.Context(), statement)
	require.NoError(s.t, err)
}

// ask sends a GET, or a POST if there is a body. It returns the status, whether the connection ends, and the body.
func (s *site) ask(url, body string) string {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	r, err := http.NewRequestWithContext(s.t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	r.Host = "pod.test"
	r.Header.Set("Authorization", "Bearer "+s.token)
	client := http.Client{Transport: new(http.Transport), Timeout: time.Minute}
	defer client.CloseIdleConnections()
	response, err := client.Do(r)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = response.Body.Close() }()
	text, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%s close=%v %s", response.Status, response.Close, text)
}

// until repeats a request until the result of ask matches a pattern.
func (s *site) until(pattern, url, body string) {
	s.t.Helper()
	require.EventuallyWithT(s.t, func(t *assert.CollectT) { require.Regexp(t, pattern, s.ask(url, body)) }, time.Minute, 50*time.Millisecond)
}

func post(id int) string { return fmt.Sprintf(`{"item_type":"post","item_id":"%d"}`, id) }

func (s *site) like(api string, id int) {
	s.t.Helper()
	s.until("^200 ", api+"/v1/like", post(id))
}

func (s *site) awaitLikes(api string, id, want int) {
	s.t.Helper()
	s.until(fmt.Sprintf(`"likes":%d\b`, want), fmt.Sprint(api, "/v1/count?item_type=post&item_id=", id), "")
}

func (s *site) awaitLog(server *tiertest.Server, text string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		log, _ := server.Log()
		return strings.Contains(log, text)
	}, time.Minute, 50*time.Millisecond, text)
}
