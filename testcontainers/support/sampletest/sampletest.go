// Package sampletest gives a running server some of everything that a store can hold, and reads it
// all back, for tests that copy a store.
package sampletest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/suites/tiertest"
)

// The users and items of the sample that are special.
const (
	Users     = 12
	Items     = 20
	Erased    = 11
	Merged    = 12
	Private   = 1
	Followers = 2
	// ViewID is the event id of a view of item 5.
	ViewID = "0b7e6a52-5d0c-4f4e-9a51-0123456789ab"
)

// Env makes changes of visibility show at once, and keeps a loaded machine from timing out.
var Env = []string{
	"LIKECTL_VISIBILITY_CACHE=1ns", "LIKECTL_HTTP_REQUEST_TIMEOUT=9s", "LIKECTL_WRITE_TIMEOUT=9s", "LIKECTL_TALLY_TIMEOUT=9s",
	"LIKECTL_POSTGRES_STATEMENT_TIMEOUT=7s",
}

// Service is a running server.
type Service struct {
	*tiertest.Server
	Bin, Data string
	token     string
}

// Start starts a server on a data folder.
func Start(tb testing.TB, bin, data string, args ...string) *Service {
	tb.Helper()
	s := &Service{Server: tiertest.StartServer(tb, bin, Env, append([]string{"--data", data}, args...)...), Bin: bin, Data: data}
	s.token = tiertest.Likectl(tb, bin, nil, "token", "--user", "1", "--scope", "service", "--data", data)
	return s
}

// Admin runs a command against the server and returns its standard output.
func (s *Service) Admin(tb testing.TB, args ...string) string {
	tb.Helper()
	return tiertest.Likectl(tb, s.Bin, nil, append(args, "--admin", s.AdminURL, "--data", s.Data)...)
}

// Run runs a command that may fail, and returns its exit code and all that it printed.
func Run(tb testing.TB, bin string, args ...string) (int, string) {
	tb.Helper()
	cmd := exec.CommandContext(tb.Context(), bin, args...)
	out, err := cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); !errors.As(err, &exit) {
		require.NoError(tb, err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// Config writes a configuration file.
func Config(tb testing.TB, format string, args ...any) string {
	tb.Helper()
	path := tb.TempDir() + "/likectl.yaml"
	require.NoError(tb, os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600))
	return path
}

// Response is an API response.
type Response struct {
	Status  int
	Body    map[string]any
	Version string
}

// Try makes a request with a service token; minVersion may be "".
func (s *Service) Try(method, path, body, minVersion string) (r Response, err error) {
	request, err := http.NewRequest(method, s.URL+path, strings.NewReader(body))
	if err != nil {
		return r, err
	}
	request.Header.Set("Authorization", "Bearer "+s.token)
	if minVersion != "" {
		request.Header.Set("Like-Min-Version", minVersion)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return r, err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return r, err
	}
	r.Status, r.Version = response.StatusCode, response.Header.Get("Like-Version")
	return r, json.NewDecoder(bytes.NewReader(text)).Decode(&r.Body)
}

// Call makes a request that must get this status.
func (s *Service) Call(tb testing.TB, status int, method, path, format string, args ...any) Response {
	tb.Helper()
	r, err := s.Try(method, path, fmt.Sprintf(format, args...), "")
	require.NoError(tb, err)
	require.Equal(tb, status, r.Status, "%s %s: %v", method, path, r.Body)
	return r
}

// Edge is the body of a like or a view, given user and item.
const Edge = `{"user_id":"%d","item_id":"%d","item_type":"post"}`

const view = `{"item_id":"5","item_type":"post","event_id":"` + ViewID + `"}`

// Fill writes the sample, except for its erasures.
func (s *Service) Fill(tb testing.TB) {
	tb.Helper()
	var likes, unlikes []string
	for user := 1; user <= Users; user++ {
		for item := 1; item <= Items; item++ {
			op := fmt.Sprintf(`{"user_id":"%d","item_id":"%d","item_type":"post","counter":"%s","action":`, user, item, []string{"likes", "likes", "saves"}[(user+item)%3])
			if likes = append(likes, op+`"like"}`); user*item%7 == 3 {
				unlikes = append(unlikes, op+`"unlike"}`)
			}
		}
	}
	for _, ops := range [][]string{likes, unlikes} {
		require.NotContains(tb, fmt.Sprint(s.Call(tb, 200, "POST", "/v1/likes:batch", `{"ops":[%s]}`, strings.Join(ops, ",")).Body), "error")
	}
	s.Call(tb, 200, "POST", "/v1/view", view)
	for item := 3; item <= 10; item++ {
		s.Call(tb, 200, "POST", "/v1/view", Edge, 1, item)
		s.Call(tb, 200, "POST", "/v1/share", Edge, 1, item+5)
	}
	for item, what := range map[int]string{Private: `"visibility":"private"`, Followers: `"visibility":"followers"`, 3: `"counts":"hidden"`, 4: `"state":"deleted"`} {
		s.Call(tb, 200, "PUT", "/v1/items", `{"item_id":"%d","item_type":"post","owner_id":"1",%s}`, item, what)
	}
	s.Call(tb, 200, "PUT", "/v1/follows", `{"follower_id":"2","followee_id":"1"}`)
	s.Call(tb, 200, "PUT", "/v1/blocks", `{"blocker_id":"2","blocked_id":"3"}`)
	s.Call(tb, 200, "PUT", "/v1/blocks", `{"item_id":"6","item_type":"post","blocked_id":"3"}`)
}

// Answers returns the responses to the sample's reads, without time-dependent fields.
func (s *Service) Answers(tb testing.TB) map[string]string {
	tb.Helper()
	var paths, ids []string
	for item := 1; item <= Items; item++ {
		ids = append(ids, fmt.Sprint(item))
		for user := 1; user <= 3; user++ {
			query := fmt.Sprintf("?item_type=post&item_id=%d&user_id=%d", item, user)
			paths = append(paths, "/v1/count"+query+"&counter_types=likes,saves,views,shares", "/v1/likers"+query)
		}
	}
	for user := 1; user <= Users; user++ {
		paths = append(paths, fmt.Sprintf("/v1/users/%d/totals", user))
		for _, counter := range []string{"likes", "saves"} {
			query := fmt.Sprintf("?counter=%s&user_id=%d", counter, user)
			paths = append(paths, "/v1/me/likes"+query, "/v1/has_liked"+query+"&item_type=post&item_ids="+strings.Join(ids, ","))
		}
	}
	answers := map[string]string{}
	for _, path := range paths {
		r, err := s.Try("GET", path, "", "")
		require.NoError(tb, err)
		require.Contains(tb, []int{200, 403, 404}, r.Status, "%s: %v", path, r.Body)
		for _, member := range []string{"as_of", "cached", "took_ms", "request_id"} {
			delete(r.Body, member)
		}
		answers[path] = fmt.Sprint(r.Status, r.Body)
	}
	return answers
}

// RequireRules checks the rules that only writes reveal: an erased user cannot like, a private item cannot be liked,
// and a view counts once.
func (s *Service) RequireRules(tb testing.TB) {
	tb.Helper()
	require.Equal(tb, "erased", s.Call(tb, 403, "POST", "/v1/like", Edge, Erased, 7).Body["error"])
	s.Call(tb, 404, "POST", "/v1/like", Edge, 2, Private)
	again := s.Call(tb, 200, "POST", "/v1/view", view)
	if _, exact := again.Body["changed"]; exact {
		require.Equal(tb, "duplicate", again.Body["status"])
	}
}
