package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/logtest"
	"likectl/testcontainers/support/porttest"
)

const walkConfig = walkBackends + walkPolicy + `
ids: {users: text, items: text}
counters:
  up: {id: 10, kind: set, group: vote, weight: 1}
  down: {id: 11, kind: set, group: vote, weight: -1}
  likes: {id: 1, kind: set, score: loved, weight: 1}
  saves: {id: 4, kind: set, score: loved, weight: 3}
limits: {enabled: false}
changes: {enabled: true}
log: {format: json}
`

const walkBackends = `
embedded: true
near: {fresh: 20ms}
redis: {timeout: 5s}
kafka: {partitions: 2, stripes: 2, timeout: 30s}
`

const walkPolicy = `
top: {enabled: true, private_owners: true}
likers: {owner: [down]}
items: {refuse_own: [likes]}
visibility: {cache: 20ms}
`

// service is an installation that is driven through the real program.
type service struct {
	t          *testing.T
	dir, data  string
	tier       int
	external   bool            // it runs on real servers
	log        *logtest.Buffer // of the running server
	api, admin string
	token      string    // a service token
	server     *exec.Cmd // nil: stopped
	// longHistories gives every user a long history, which matters only on Postgres.
	longHistories bool
	// secret and secondSecret are empty until a rotation. withoutFile leaves out the flag -c.
	secret, secondSecret string
	withoutFile          bool
}

func newService(t *testing.T, tier int) *service {
	s := &service{t: t, dir: t.TempDir(), data: "data", tier: tier, api: porttest.MustAddr(t), admin: porttest.MustAddr(t)}
	if s.writeFile("walk.yaml", walkConfig); tier == 5 {
		s.writeFile("walk.yaml", walkConfig+"regions: [{name: home}, {name: far}]")
	}
	t.Cleanup(func() { s.stop(os.Kill) })
	return s
}

func (s *service) writeFile(name, text string) { fleet.WriteFile(s.t, s.dir, name, text) }

// program is likectl in the service's folder. TestMain has put it on the PATH.
func (s *service) program(env ...string) fleet.Program {
	env = append(env, "LIKECTL_SECRET="+s.secret, "LIKECTL_AUTH_SECOND_SECRET="+s.secondSecret)
	return fleet.Program{Bin: "likectl", Dir: s.dir, Env: env}
}

func (s *service) command(args ...string) *exec.Cmd {
	s.t.Log("tier", s.tier, args)
	likectl := s.program(fmt.Sprint("LIKECTL_TIER=", s.tier), "LIKECTL_DATA="+s.data)
	if s.withoutFile {
		likectl.Env = append(likectl.Env, "LIKECTL_LOG_FORMAT=json", "LIKECTL_LIMITS_ENABLED=false", "LIKECTL_REDIS_TIMEOUT=5s")
		likectl.Env = append(likectl.Env, "LIKECTL_KAFKA_PARTITIONS=2", "LIKECTL_KAFKA_STRIPES=2") // a backend is no rule
		return likectl.Command(s.t.Context(), args...)
	}
	return likectl.Command(s.t.Context(), append(args, "-c", "walk.yaml")...)
}

// begin starts a command, through the server if one runs, and returns a function that waits for it.
func (s *service) begin(args ...string) func() (string, error) {
	if s.server != nil {
		args = append(args, "--admin", "http://"+s.admin)
	}
	return s.beginDirect(args...)
}

func (s *service) beginDirect(args ...string) func() (string, error) {
	var out, errOut bytes.Buffer
	cmd := s.command(args...)
	cmd.Stdout, cmd.Stderr = &out, &errOut
	require.NoError(s.t, cmd.Start())
	return func() (string, error) {
		if err := cmd.Wait(); err != nil {
			return "", fmt.Errorf("%v: %w: %s%s", args, err, &out, &errOut)
		}
		return out.String(), nil
	}
}

func (s *service) must(out string, err error) string {
	s.t.Helper()
	require.NoError(s.t, err)
	return out
}

func (s *service) run(args ...string) string {
	s.t.Helper()
	return s.must(s.begin(args...)())
}

func (s *service) start(flags ...string) {
	if s.server != nil {
		return
	}
	s.server = s.command(append([]string{"serve", "--listen", s.api, "--admin-listen", s.admin, "--tier", fmt.Sprint(s.tier)}, flags...)...)
	s.server.Env = append(s.server.Env, "LIKECTL_TIER=") // it would override a migration's target file
	s.log = new(logtest.Buffer)
	s.server.Stderr = io.MultiWriter(s.t.Output(), s.log)
	require.NoError(s.t, s.server.Start())
	s.until(`"mode":1,`, "GET", "/readyz", "")
	s.regions()
	if s.token == "" {
		out, err := s.command("token", "--user", "999", "--scope", "service").Output()
		s.token = strings.TrimSpace(s.must(string(out), err))
	}
}

var announcedAPI = regexp.MustCompile(`"msg":"(?:listening|region started)".*?"api":"(.*?)"`)

// regions waits for the running server's regions, and returns their API addresses, home first.
func (s *service) regions() []string {
	all := []string{s.api}
	if s.tier == 5 {
		var found [][]string
		require.Eventually(s.t, func() bool {
			found = announcedAPI.FindAllStringSubmatch(s.log.String(), -1)
			return len(found) > 1
		}, time.Minute, 10*time.Millisecond)
		for _, match := range found {
			if !slices.Contains(all, match[1]) {
				all = append(all, match[1])
			}
		}
	}
	return all
}

// in sends the requests of f to a region.
func (s *service) in(region string, f func()) {
	defer func(home string) { s.api = home }(s.api)
	s.api = region
	f()
}

func (s *service) stop(signal os.Signal) {
	if s.server != nil {
		s.t.Log("server:", signal)
		_, _ = s.server.Process.Signal(signal), s.server.Wait() // a killed process has no good exit code
		s.server = nil
	}
}

// until repeats an idempotent request until its status or body has a text.
func (s *service) until(want, method, path, body string) {
	s.t.Helper()
	require.EventuallyWithT(s.t, func(t *assert.CollectT) {
		require.Contains(t, s.request(t, method, path, body), want, "%s %s %s", method, path, body)
	}, time.Minute, 10*time.Millisecond)
}

// request returns the status and the body of a response.
func (s *service) request(t require.TestingT, method, path, body string) string {
	api := fleet.Client{Token: s.token}
	response, err := api.Send(s.t.Context(), method, "http://"+s.api+path, body)
	require.NoError(t, err)
	return response.StatusLine + " " + response.Body
}
