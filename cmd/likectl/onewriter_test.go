package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	grouped = "embedded: true\ncounters: {up: {id: 10, kind: set, group: vote}, saves: {id: 4, kind: set, group: vote}}\n"
	scored  = "embedded: true\ncounters: {up: {id: 10, kind: set, score: loved, weight: 1}}\n"
	private = "embedded: true\nlikers: {service: [saves]}\n"
	bare    = "embedded: true\ntier: 2\n"

	firstLike = `{"item_type":"post","item_id":"1","user_id":"1"}`
	savers    = "/v1/likers?item_type=post&item_id=1&counter=saves&user_id=2"
)

func startWith(t *testing.T, text string) *service {
	t.Parallel()
	s := newService(t, 1)
	s.restartWith(text)
	return s
}

func (s *service) restartWith(text string, flags ...string) {
	s.stop(os.Interrupt)
	s.writeFile("walk.yaml", text)
	s.start(flags...)
}

// direct runs a command without a server, and returns both of its outputs.
func (s *service) direct(args ...string) string {
	s.t.Helper()
	s.stop(os.Interrupt)
	out, err := s.command(args...).CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	return string(out)
}

// startWorker starts a server without an API.
func (s *service) startWorker() {
	s.stop(os.Interrupt)
	s.server = s.command("serve", "--roles", "reconciler", "--admin-listen", s.admin)
	s.server.Stderr = io.MultiWriter(s.t.Output(), s.log)
	require.NoError(s.t, s.server.Start())
	s.in(s.admin, func() { s.until("200 OK", "GET", "/healthz", "") })
}

func (s *service) migrateTo(target string, actions ...string) {
	s.writeFile("target.yaml", target)
	s.run("migrate", actions[0], "--target", "target.yaml", "--execute")
	for _, action := range actions[1:] {
		s.run("migrate", action, "--execute")
	}
}

func (s *service) answers(want, method, path, body string) {
	s.t.Helper()
	require.Contains(s.t, s.request(s.t, method, path, body), want)
}

func TestRules_AnOldFileBringsNoGroupBack(t *testing.T) {
	s := startWith(t, grouped)
	s.restartWith(scored)
	s.writeFile("both.csv", "user_id,item_type,item_id,counter\n1,post,1,up\n1,post,1,saves\n")
	s.run("import", "both.csv")
	s.writeFile("walk.yaml", strings.Replace(grouped, "{up", "{heart: {id: 12, kind: set}, up", 1))
	s.writeFile("new.csv", "user_id,item_type,item_id,counter\n1,post,1,heart\n")
	report := s.direct("import", "new.csv")
	s.run("backup", "-o", "backup")
	s.run("reconcile", "--all")
	require.Equal(t, 3, strings.Count(s.run("export"), "1,post,1"))
	require.Contains(t, report, "[counters.saves counters.up]")

	s.data = "restored"
	s.run("restore", "backup")
	s.run("reconcile", "--all")
	require.Equal(t, 3, strings.Count(s.run("export"), "1,post,1"))
}

// requirePrivate checks the recorded rules by way of a backup, which has a copy.
func (s *service) requirePrivate() {
	s.direct("backup", "-o", "backup")
	s.data = "restored"
	require.Contains(s.t, s.direct("restore", "backup"), "restricted access with likers.service")
}

func TestRules_AWorkerChangesNone(t *testing.T) {
	s := startWith(t, private)
	s.writeFile("walk.yaml", "embedded: true")
	s.startWorker()
	s.requirePrivate()
	require.Regexp(t, "differs from the store's rules.*likers.service", s.log.String())
}

func TestRules_AFailedStartChangesNone(t *testing.T) {
	s := startWith(t, private)
	s.stop(os.Interrupt)
	s.writeFile("walk.yaml", "embedded: true")
	taken, err := net.Listen("tcp", s.api)
	require.NoError(t, err)
	defer func() { _ = taken.Close() }()
	require.Error(t, s.command("serve", "--listen", s.api, "--admin-listen", s.admin).Run())
	s.requirePrivate()
}

func TestRules_DoctorNamesWhatAStartWouldLift(t *testing.T) {
	s := startWith(t, grouped+"likers: {service: [saves]}")
	require.NotContains(t, s.direct("doctor"), "rules:")
	s.writeFile("walk.yaml", scored)
	report := s.direct("doctor")
	require.Contains(t, report, "would lift likers.service\n")
	require.Contains(t, report, "would change or drop counters.saves, counters.up\n")
}

func TestRules_AnUnchangedTargetKeepsThem(t *testing.T) {
	s := startWith(t, scored+"likers: {service: [saves]}\nchanges: {enabled: true}\nitems: {types: {post: 1, song: 2}}")
	s.migrateTo(bare, "run")
	s.tier = 2
	s.restartWith(bare + "redis: {timeout: 5s}")
	s.answers(`"hidden":true`, "GET", savers, "")
	s.answers("200 OK", "GET", "/v1/count?item_type=song&item_id=1&counter_types=up", "")
	s.answers("200 OK", "GET", "/v1/changes", "")
	require.NotContains(t, s.direct("doctor"), "would lift")

	s.restartWith(bare + "likers: {service: []}\nitems: {types: {post: 1}}")
	require.NotContains(t, s.request(t, "GET", savers, ""), `"hidden":true`)
}

func TestRules_AVariableLiftsWhatATargetKeeps(t *testing.T) {
	s := startWith(t, private+"items: {registered: true}")
	s.migrateTo(bare, "run")
	s.stop(os.Interrupt)
	s.tier = 2
	s.writeFile("walk.yaml", bare)
	s.server = s.command("serve", "--listen", s.api, "--admin-listen", s.admin)
	s.server.Env = append(s.server.Env, "LIKECTL_ITEMS_REGISTERED=false")
	require.NoError(t, s.server.Start())
	s.until(`"mode":1,`, "GET", "/readyz", "")
	s.answers("200 OK", "POST", "/v1/like", firstLike)
	s.answers(`"hidden":true`, "GET", savers, "")
}

func TestRules_AnEditedTargetIsAnOrdinaryFile(t *testing.T) {
	s := startWith(t, private)
	s.writeFile("walk.yaml", bare)
	s.run("migrate", "run", "--target", "walk.yaml", "--execute")
	s.tier = 2
	s.restartWith(bare)
	s.answers(`"hidden":true`, "GET", savers, "")
	s.restartWith(private)
	s.restartWith(bare)
	require.NotContains(t, s.request(t, "GET", savers, ""), `"hidden":true`)
}

func TestRules_ARollbackUndoesTheTargets(t *testing.T) {
	const target = bare + "items: {registered: true}"
	s := startWith(t, private)
	merge := []string{"merge-items", "--from", "post:1", "--into", "post:2", "--dry-run"}
	s.migrateTo(target, "start")
	s.answers("200 OK", "POST", "/v1/like", firstLike)
	s.run("migrate", "cutover", "--execute")
	for _, file := range []string{private, target} {
		s.answers("404 Not Found", "POST", "/v1/like", firstLike)
		s.restartWith(file)
		s.tier = 2
	}
	s.answers("404 Not Found", "POST", "/v1/like", firstLike)
	s.run("migrate", "rollback", "--execute")
	s.answers("200 OK", "POST", "/v1/like", firstLike)
	s.answers(`"hidden":true`, "GET", savers, "")
	s.direct(merge...)
}

func TestRules_ATargetsAuthorizerApplies(t *testing.T) {
	s := startWith(t, private)
	authorizer := httptest.NewServer(http.NotFoundHandler())
	defer authorizer.Close()
	target := fmt.Sprintf("%svisibility: {authorizer: {url: %q}}", bare, authorizer.URL)
	s.migrateTo(target, "start", "cutover")
	s.answers("503", "POST", "/v1/like", firstLike)
	s.run("migrate", "rollback", "--execute")
	s.answers("200 OK", "POST", "/v1/like", firstLike)

	s.migrateTo(target, "run")
	s.migrateTo("embedded: true", "run")
	s.answers("503", "POST", "/v1/like", firstLike)
	s.stop(os.Interrupt)
	s.writeFile("walk.yaml", "embedded: true")
	_, err := s.beginDirect("serve", "--listen", s.api, "--admin-listen", s.admin)()
	require.ErrorContains(t, err, "copy visibility.authorizer")
}

func TestAPlanNamesTheSettingsThatATargetOmits(t *testing.T) {
	const settings = "erase: {api: true}\nhttp: {cors: {origins: ['https://example.com']}}\n"
	s := startWith(t, private+settings)
	s.writeFile("target.yaml", bare)
	require.Contains(t, s.run("migrate", "plan", "--target", "target.yaml"), "omits erase.api, http.cors.origins\n")
	s.writeFile("target.yaml", bare+settings)
	require.NotContains(t, s.run("migrate", "plan", "--target", "target.yaml"), "omits")
}
