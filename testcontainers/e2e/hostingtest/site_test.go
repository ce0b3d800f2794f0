package hostingtest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
)

func TestMain(m *testing.M) { containers.Main(m) }

// site is an installation that is configured by variables.
type site struct {
	t        *testing.T
	likectl  fleet.Program
	token    string
	dsn      string            // bypasses the proxy
	postgres *containers.Proxy // between likectl and its database
}

func newSite(t *testing.T, env ...string) *site {
	s := &site{t: t, likectl: fleet.Program{Bin: fleet.Build(t), Timeout: 2 * time.Minute}}
	s.set("LIKECTL_SECRET="+strings.Repeat("3f9a", 16), "LIKECTL_DATA="+t.TempDir())
	s.token = strings.TrimSpace(s.run(0, "token", "--user", "7"))
	s.set(env...)
	return s
}

func onPostgres(t *testing.T, tier int) *site {
	s, pg := newSite(t, fmt.Sprint("LIKECTL_TIER=", tier)), containers.SharedPostgres(t)
	s.dsn = pg.Database(t)
	s.postgres = containers.NewProxy(t, pg.Addr())
	s.set("LIKECTL_POSTGRES_DSN=" + strings.Replace(s.dsn, pg.Addr(), s.postgres.Addr(), 1))
	if tier == 2 {
		s.set("LIKECTL_REDIS_ADDRS=" + containers.StartRedis(t).Addr())
	}
	s.run(0, "schema", "up")
	return s
}

// set adds variables for the commands and servers that start from now on.
func (s *site) set(env ...string) { s.likectl = s.likectl.With(env...) }

// run requires an exit code of a command, and returns all its output.
func (s *site) run(code int, args ...string) string {
	s.t.Helper()
	return s.likectl.Expect(s.t, code, args...)
}

// output is run for a command whose exit code depends on the machine.
func (s *site) output(args ...string) string {
	_, out := s.likectl.Try(s.t.Context(), args...)
	return out
}

func (s *site) serve(args ...string) *fleet.Server {
	s.t.Helper()
	return s.likectl.Serve(s.t, args...)
}

func (s *site) sql(statement string) {
	s.t.Helper()
	require.NoError(s.t, fleet.SQL(s.t, s.dsn, statement))
}

// ask sends a GET, or a POST if there is a body. It returns the status, whether the connection ends, and the body.
func (s *site) ask(url, body string) string {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	api := fleet.Client{Token: s.token, HTTP: &http.Client{Transport: new(http.Transport), Timeout: time.Minute}}
	defer api.HTTP.CloseIdleConnections()
	response, err := api.Send(s.t.Context(), method, url, body, "Host", "pod.test")
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%s close=%v %s", response.StatusLine, response.Close, response.Body)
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

func (s *site) awaitLog(server *fleet.Server, text string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		log, _ := server.Log()
		return strings.Contains(log, text)
	}, time.Minute, 50*time.Millisecond, text)
}
