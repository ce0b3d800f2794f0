package released_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
)

var (
	release = flag.String("release", "", "record testdata/NAME")
	binary  = flag.String("binary", "", "the binary of that release")
)

// erased is the user of the receipt.
const erased = "9"

func TestRecord(t *testing.T) {
	if *release == "" {
		t.Skip("records a new release: see the package's doc")
	}
	folder := filepath.Join("testdata", *release)
	require.NoError(t, os.MkdirAll(folder, 0o755))
	surface := surfaceOf(t, *binary)
	for name, s := range stores {
		if !s.superseded {
			t.Run(name, func(t *testing.T) { record(t, name, filepath.Join(folder, name+".zip")) })
		}
	}
	require.NoError(t, os.WriteFile(filepath.Join(folder, "surface.txt"), []byte(strings.Join(surface(), "\n")+"\n"), 0o644))
}

// record writes a store with the release, and then asks the release what a copy of it holds.
func record(t *testing.T, name, file string) {
	t.Helper()
	data, env := t.TempDir(), lasting
	args := stores[name].flags(t, data)
	var postgres *containers.Postgres
	var dsn string
	if strings.HasPrefix(name, "postgres-") {
		postgres = containers.StartPostgres(t)
		dsn = postgres.Database(t)
		env = onServers(t, dsn)
		tiertest.Likectl(t, *binary, env, append([]string{"schema", "up"}, args...)...)
	}
	s := tiertest.StartServer(t, *binary, env, args...)
	service := token(t, *binary, data, "service")
	requests := fill(t, s, service, data)

	status := http.StatusOK
	if strings.Contains(stores[name].config, textIDs) {
		requests = append(requests, fillProduct(t, s, service)...)
	}
	hasScores := strings.Contains(stores[name].config, scores)
	if hasScores {
		requests = append(requests, fillScores(t, s, service)...)
	}
	hasRules := strings.Contains(stores[name].config, rules)
	if hasRules {
		requests = append(requests, fillRules(t, s, service, data)...)
		requests = append(requests, feedRequests(t, s, service)...)
	}
	switch to := stores[name].migrateTo; {
	case to == "postgres":
		postgres = containers.SharedPostgres(t)
		dsn = postgres.Database(t)
		target := postgresTarget(t, dsn)
		tiertest.Likectl(t, *binary, env, "schema", "up", "-c", target)
		administer(t, *binary, s, data, "migrate", "start", "--target", target, "--execute")
	case to != "":
		administer(t, *binary, s, data, "migrate", "start", "--to", to, "--execute")
	case name == "postgres-spool":
		require.NoError(t, s.Stop())
		dump(t, postgres, dsn, data)
		require.NoError(t, s.Start(t.Context()))
		for _, r := range []request{get("/v1/count?item_type=post&item_id=1"), like(service, "1", "1")} {
			write(t, s, r, http.StatusOK) // it knows who may see the item
		}
		postgres.Kill(t)
		defer postgres.Start(t)
		status = http.StatusAccepted
	case stores[name].backlog:
		require.NoError(t, s.Stop())
		s = tiertest.StartServer(t, *binary, env, append(args, "--roles", "api")...)
	}
	write(t, s, edge(http.MethodPost, "save", service, `"user_id":"1","item_id":"1"`), status)
	write(t, s, edge(http.MethodDelete, "like", service, `"user_id":"1","item_id":"1"`), status)
	require.NoError(t, s.Kill())
	if name == "postgres-scores" {
		_, err := postgres.Exec(t.Context(), "psql", "-U", "postgres", "-c", ownView, containers.DatabaseName(dsn))
		require.NoError(t, err)
	}
	if stores[name].migrateTo == "postgres" || name == "postgres-scores" {
		dump(t, postgres, dsn, data)
	}
	pack(t, data, file)

	copied := unpack(t, file)
	at := serve(t, *binary, name, copied)
	s = at.Server
	counted(t, s, `"likes":4`, `"saves":2`, `"views":1`)
	want := expected{Expires: time.Now().AddDate(0, 0, 3650)}
	if hasScores {
		showsScores(t, s)
	}
	if hasRules {
		shows(t, s, get(topLikes), `"count":4`)
		shows(t, s, get(topLikes+"&counter=saves"), `"count":2`)
		shows(t, s, get("/v1/history?item_type=post&item_id=1"), `"count":4`)
		want.Days = histories(t, s)
		require.GreaterOrEqual(t, len(want.Days), 3)
	}
	if hasRules && name != "tier4-scores" {
		want.Views = at.views(t)
	}
	for _, r := range requests {
		a := r.send(t, s.URL)
		require.Less(t, a.status, http.StatusInternalServerError, a.body)
		call := exchange{Request: r, Status: a.status}
		require.NoError(t, json.Unmarshal([]byte(a.body), &call.Answer))
		t.Log(r.Path, a.status, a.body)
		want.Calls = append(want.Calls, call)
	}
	want.Export = export(t, *binary, s, copied)
	if stores[name].backup {
		administer(t, *binary, s, copied, "backup", filepath.Join(data, backupFile))
	}
	text, err := json.MarshalIndent(want, "", "  ")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(data, expectedFile), text, 0o600))
	pack(t, data, file)
}

func dump(t *testing.T, postgres *containers.Postgres, dsn, data string) {
	t.Helper()
	text, err := postgres.Exec(t.Context(), "pg_dump", "-U", "postgres", containers.DatabaseName(dsn))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(data, dumpFile), []byte(text), 0o600))
}

// fillProduct stores a changed vote, a follow and a block under text ids.
func fillProduct(t *testing.T, s *tiertest.Server, service string) (shows []request) {
	t.Helper()
	for _, r := range []request{
		edge(http.MethodPost, "like", service, `"user_id":"auth0|zoë","item_id":"a-slug","counter":"up"`),
		edge(http.MethodPost, "like", service, `"user_id":"auth0|zoë","item_id":"a-slug","counter":"down"`),
		edge(http.MethodPut, "items", service, `"item_id":"a-slug","owner_id":"owner","visibility":"followers"`),
		{Method: http.MethodPut, Path: "/v1/follows", Token: service, Body: `{"follower_id":"fan","followee_id":"owner"}`},
		{Method: http.MethodPut, Path: "/v1/follows", Token: service, Body: `{"follower_id":"blocked","followee_id":"owner"}`},
		{Method: http.MethodPut, Path: "/v1/blocks", Token: service, Body: `{"blocker_id":"owner","blocked_id":"blocked"}`},
	} {
		write(t, s, r, http.StatusOK)
	}
	for _, user := range []string{"fan", "blocked", "stranger"} {
		for _, route := range []string{"count?counter_types=up,down", "likers?counter=down"} {
			shows = append(shows, request{Method: http.MethodGet, Path: "/v1/" + route + "&item_type=post&item_id=a-slug&user_id=" + user, Token: service})
		}
	}
	return shows
}

const topLikes = "/v1/top?item_type=post"

// feedRequests returns the requests that show the top lists, and the changes so far: all of them, and those after a
// cursor. Later changes are left out, since they get their ids when the store is opened.
func feedRequests(t *testing.T, s *tiertest.Server, service string) []request {
	t.Helper()
	changes := func(query string) request {
		return request{Method: http.MethodGet, Path: "/v1/changes?" + query, Token: service}
	}
	write(t, s, like(service, "5", "5"), http.StatusOK)
	shows(t, s, get(topLikes), `"item_id":"5"`)
	var all, first struct {
		Changes []any
		Next    string `json:"next_cursor"`
	}
	require.NoError(t, json.Unmarshal([]byte(write(t, s, changes("limit=100"), http.StatusOK).body), &all))
	require.NoError(t, json.Unmarshal([]byte(write(t, s, changes("limit=2"), http.StatusOK).body), &first))
	n := len(all.Changes) - 1
	require.Greater(t, n, 5)
	return []request{
		changes(fmt.Sprint("limit=", n)), changes(fmt.Sprint("limit=", n-2, "&cursor=", first.Next)),
		get(topLikes), get(topLikes + "&counter=saves"), get(topLikes + "&counter=views"),
	}
}

const counts = "/v1/count?item_type=post&item_id=1&counter_types=likes,saves,views"

// fill stores one of everything, and returns the requests that show it. The first one shows
// whether what comes later has been applied.
func fill(t *testing.T, s *tiertest.Server, service, data string) []request {
	t.Helper()
	var version string
	for _, user := range []string{"1", "2", "3", "4", erased, "9007199254740993"} {
		version = write(t, s, like(service, user, "1"), http.StatusOK).header.Get("Like-Version")
	}
	view := edge(http.MethodPost, "view", "", `"item_id":"1","event_id":"0192f6a1-7c3e-7def-8123-456789abcdef"`)
	for _, r := range []request{
		like(service, "2", "2"), like(service, "3", "2"), edge(http.MethodDelete, "like", service, `"user_id":"3","item_id":"2"`),
		edge(http.MethodPut, "items", service, `"item_id":"3","owner_id":"2","visibility":"private"`),
		edge(http.MethodPost, "save", service, `"user_id":"2","item_id":"1"`), view,
	} {
		write(t, s, r, http.StatusOK)
	}
	counted(t, s, `"likes":6`, `"saves":1`, `"views":1`)
	tiertest.Likectl(t, *binary, nil, "erase", "--user", erased, "--receipt", filepath.Join(data, receiptFile), "--admin", s.AdminURL, "--data", data)
	counted(t, s, `"likes":5`)

	as := func(path string) request { return request{Method: http.MethodGet, Path: path, Token: service} }
	const likers = "/v1/likers?item_type=post&item_id=1"
	var page struct {
		Next string `json:"next_cursor"`
	}
	require.NoError(t, json.Unmarshal([]byte(write(t, s, as(likers+"&limit=2"), http.StatusOK).body), &page))
	require.NotEmpty(t, page.Next)
	require.NotEmpty(t, version)
	versioned := as("/v1/has_liked?item_type=post&item_ids=1,2&user_id=9007199254740993")
	versioned.MinVersion = version
	return []request{
		get(counts), get("/v1/counts?item_type=post&item_ids=1,2"), get("/v1/count?item_type=post&item_id=3"),
		as(likers), as(likers + "&cursor=" + page.Next), versioned, as("/v1/has_liked?item_type=post&item_ids=1,2&user_id=3"),
		like(service, erased, "1"),
	}
}

func counted(t *testing.T, s *tiertest.Server, want ...string) {
	t.Helper()
	shows(t, s, get(counts), want...)
}

func shows(t *testing.T, s *tiertest.Server, r request, want ...string) {
	t.Helper()
	eventually(t, func() error {
		body := r.send(t, s.URL).body
		for _, w := range want {
			if !strings.Contains(body, w) {
				return fmt.Errorf("no %s in %s", w, body)
			}
		}
		return nil
	})
}

func pack(t *testing.T, data, file string) {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	require.NoError(t, w.AddFS(os.DirFS(data)))
	require.NoError(t, w.Close())
	require.NoError(t, os.WriteFile(file, b.Bytes(), 0o644))
}
