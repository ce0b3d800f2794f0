package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	grouped = "embedded: true\ncounters: {up: {id: 10, kind: set, group: vote}, saves: {id: 4, kind: set, group: vote}}\n"
	scored  = "embedded: true\ncounters: {up: {id: 10, kind: set, score: loved, weight: 1}}\n"
	private = "embedded: true\nlikers: {service: [likes, saves]}\n"
	bare    = "embedded: true\ntier: 2\n"

	firstLike = `{"item_type":"post","item_id":"1","user_id":"1"}`
	savers    = "/v1/likers?item_type=post&item_id=1&counter=saves&user_id=2"
	firstFans = "/v1/likers?item_type=post&item_id=1&user_id=2"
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

// refusal starts a server with a file, and returns the output with which it exits.
func (s *service) refusal(text string) string {
	s.t.Helper()
	s.stop(os.Interrupt)
	s.writeFile("walk.yaml", text)
	return s.refused(s.command("serve", "--listen", s.api, "--admin-listen", s.admin))
}

// refused runs a command that must exit with code 2, and returns its output.
func (s *service) refused(cmd *exec.Cmd) string {
	s.t.Helper()
	var out bytes.Buffer
	cmd.Stderr = &out
	require.NoError(s.t, cmd.Start())
	limit := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
	defer limit.Stop()
	require.EqualError(s.t, cmd.Wait(), "exit status 2", "%s", &out)
	return out.String()
}

// linesToUndo returns the lines that doctor prints for the inherited settings.
func (s *service) linesToUndo() string {
	s.t.Helper()
	lines := regexp.MustCompile(`(?s)OK +defaults: .*?\n\n(\w+:.*?\n)(\n|OK|WARN|$)`).FindStringSubmatch(s.direct("doctor"))
	require.NotNil(s.t, lines)
	return lines[1]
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

func TestRules_AFileThatLacksThemInheritsThem(t *testing.T) {
	const empty = "embedded: true\n"
	s := startWith(t, private)
	s.run("backup", "-o", "backup")
	s.requirePrivate()
	s.awaitLog(s.log, "keep their values")

	s.stop(os.Interrupt)
	s.data, s.token = "restored", ""
	require.Contains(t, s.direct("restore", "backup"), "taken from the backup: likers.service")
	s.requirePrivate()

	s.restartWith(empty + s.linesToUndo())
	s.awaitLog(s.log, "turns off or loosens")
	s.restartWith(empty)
	require.NotContains(t, s.request(t, "GET", firstFans, ""), `"hidden":true`)
}

func TestRules_VotesStaySecretWithoutTheirGroup(t *testing.T) {
	const voters = "/v1/likers?item_type=post&item_id=1&counter=up&user_id=2"
	s := startWith(t, grouped)
	for _, text := range []string{scored, "embedded: true\ncounters: {}", scored} {
		s.restartWith(text)
	}
	s.answers(`"hidden":true`, "GET", voters, "")

	s.restartWith(scored + s.linesToUndo())
	require.NotContains(t, s.request(t, "GET", voters, ""), `"hidden":true`)
}

func TestRules_AStartWithoutTheFileKeepsOutFakeLikes(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.writeFile("deny.txt", "user 1 deny\n")
	s.restartWith("embedded: true\nabuse: {velocity: {item: [{limit: 1, window: 1h}]}, reputation: {file: deny.txt}}")
	s.direct("backup", "-o", "backup")
	s.startWithoutFile()
	s.answers("403", "POST", "/v1/like", firstLike)

	s.stop(os.Interrupt)
	s.data, s.token = "restored", ""
	s.bare("restore", "backup")
	s.restartWith("embedded: true")
	s.answers("403", "POST", "/v1/like", firstLike)
}

// requirePrivate checks that the store still has the rules of private.
func (s *service) requirePrivate() {
	s.restartWith("embedded: true\n")
	s.answers(`"hidden":true`, "GET", firstFans, "")
}

func TestRules_AWorkerChangesNone(t *testing.T) {
	s := startWith(t, private)
	s.writeFile("walk.yaml", "embedded: true\nlikers: {service: [saves]}")
	s.startWorker()
	s.awaitLog(s.log, "differs from the store's rules")
	s.requirePrivate()
}

func TestRules_AFailedStartChangesNone(t *testing.T) {
	s := startWith(t, private)
	s.stop(os.Interrupt)
	s.writeFile("walk.yaml", "embedded: true\nlikers: {everyone: [likes]}")
	taken, err := net.Listen("tcp", s.api)
	require.NoError(t, err)
	require.Error(t, s.command("serve", "--listen", s.api, "--admin-listen", s.admin).Run())
	require.NoError(t, taken.Close())
	s.requirePrivate()
}

func TestRules_DoctorNamesWhatAStartWouldLift(t *testing.T) {
	s := startWith(t, private)
	require.NotContains(t, s.direct("doctor"), "rules:")
	s.writeFile("walk.yaml", "embedded: true\nlikers: {service: [saves], everyone: [likes]}")
	require.Contains(t, s.direct("doctor"), "would lift likers.service\n")
}

func TestRules_ATargetIsAnOrdinaryFile(t *testing.T) {
	s := startWith(t, scored+"likers: {service: [likes]}\nchanges: {enabled: true, retention: 30d}\nitems: {types: {post: 1, song: 2}}")
	s.migrateTo(bare, "run")
	s.answers(`"hidden":true`, "GET", firstFans, "")
	s.tier = 2

	s.restartWith(bare + "changes: {retention: 1s}")
	s.answers(`"hidden":true`, "GET", firstFans, "")
	s.answers("200 OK", "GET", "/v1/count?item_type=song&item_id=1&counter_types=up", "")
	s.answers("200 OK", "GET", "/v1/changes", "")
	s.writeFile("walk.yaml", bare)
	require.Contains(t, s.linesToUndo(), "retention: 72h0m0s\n")
}

func TestRules_ARollbackUndoesTheTargets(t *testing.T) {
	const target = "tier: 2\n" + private + "items: {registered: true}"
	s := startWith(t, private)
	merge := []string{"merge-items", "--from", "post:1", "--into", "post:2", "--dry-run"}
	s.migrateTo(target, "start")
	s.answers("200 OK", "POST", "/v1/like", firstLike)
	s.run("migrate", "cutover", "--execute")
	s.answers("404 Not Found", "POST", "/v1/like", firstLike)
	s.restartWith(private)
	s.answers("404 Not Found", "POST", "/v1/like", firstLike)
	s.run("migrate", "rollback", "--execute")
	s.answers("200 OK", "POST", "/v1/like", firstLike)
	s.answers(`"hidden":true`, "GET", firstFans, "")
	s.direct(merge...)

	// A server that starts with the target records its rules, as any other does.
	s.start()
	s.migrateTo(target, "start", "cutover")
	s.tier = 2
	s.restartWith(target)
	s.run("migrate", "rollback", "--execute")
	s.tier = 1
	s.restartWith(private)
	s.answers("404 Not Found", "POST", "/v1/like", firstLike)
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
	require.Contains(t, s.refusal(private), "visibility.authorizer.url")
}

func TestAPlanNamesTheSettingsThatATargetOmits(t *testing.T) {
	const settings = "erase: {api: true}\nhttp: {cors: {origins: ['https://example.com']}}\n"
	s := startWith(t, private+settings)
	s.writeFile("target.yaml", bare)
	require.Contains(t, s.run("migrate", "plan", "--target", "target.yaml"), "omits erase.api, http.cors.origins\n")
	s.writeFile("target.yaml", bare+settings)
	require.NotContains(t, s.run("migrate", "plan", "--target", "target.yaml"), "omits")
}
