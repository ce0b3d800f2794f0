package released_test

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/store/datadir"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
)

// A store is a zip file of a data folder and of these files.
const (
	expectedFile = "expected.json"
	receiptFile  = "receipt.json"
	dumpFile     = "postgres.sql"
	backupFile   = "likes.backup"
)

// setup is how a store is recorded and served.
type setup struct {
	config string
	// backlog: its log holds operations that are not applied yet.
	backlog bool
	// backup: it comes with a backup.
	backup bool
	// migrateTo is the target of an unfinished migration: a tier, or "postgres".
	migrateTo string
	// superseded: new releases record another store that has all of this one.
	superseded bool
}

// product has what a real product turns on.
const (
	textIDs = "ids: {users: text, items: text}"
	product = textIDs + ", counters: {up: {id: 12, kind: set, group: vote}, down: {id: 13, kind: set, group: vote}}"
	// openVotes lists who has voted, as these stores' releases did by default.
	openVotes = ", likers: {everyone: [down]}"
)

// changeFeed turns on the change feed, and keeps the recorded changes from expiring. feeds adds the top lists.
const (
	changeFeed = ", changes: {enabled: true, retention: 87600h}"
	feeds      = changeFeed + ", top: {enabled: true}"
)

var stores = map[string]setup{
	"sqlite":             {config: "tier: 1, embedded: true", backup: true},
	"postgres-spool":     {config: "tier: 2"},
	"embedded-log":       {config: "tier: 3, embedded: true", backlog: true},
	"tier4-text-ids":     {config: "tier: 4, embedded: true, " + product + openVotes, backlog: true, backup: true},
	"tier5-text-ids":     {config: "tier: 5, embedded: true, " + product + openVotes},
	"sqlite-feeds":       {config: "tier: 1, embedded: true, " + product + openVotes + feeds, superseded: true},
	"postgres-feeds":     {config: "tier: 2" + feeds, superseded: true},
	"tier4-feeds":        {config: "tier: 4, embedded: true, " + product + openVotes + feeds, backlog: true, superseded: true},
	"sqlite-rules":       {config: "tier: 1, embedded: true, " + product + rules, superseded: true},
	"postgres-rules":     {config: "tier: 2, " + product + rules, superseded: true},
	"tier4-rules":        {config: "tier: 4, embedded: true, " + product + rules, backlog: true, superseded: true},
	"sqlite-scores":      {config: "tier: 1, embedded: true, " + scores + rules, backup: true},
	"postgres-scores":    {config: "tier: 2, " + scores + rules},
	"tier4-scores":       {config: "tier: 4, embedded: true, " + scores + rules, backlog: true},
	"moving-to-tier4":    {config: "tier: 3, embedded: true", migrateTo: "4"},
	"moving-to-postgres": {config: "tier: 1, embedded: true", migrateTo: "postgres"},
}

// flags name the store in a data folder.
func (s setup) flags(t *testing.T, data string) []string {
	t.Helper()
	return []string{"--data", data, "-c", configFile(t, s.config)}
}

func configFile(t *testing.T, keys string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "likectl.yaml")
	require.NoError(t, os.WriteFile(file, []byte("{"+keys+"}"), 0o600))
	return file
}

func postgresTarget(t *testing.T, dsn string) string {
	t.Helper()
	return configFile(t, fmt.Sprintf("postgres: {dsn: %q}", dsn))
}

// lasting keeps recorded events from expiring.
var lasting = []string{"LIKECTL_KAFKA_RETENTION=87600h", "LIKECTL_EVENTS_RETENTION=87600h", "LIKECTL_KAFKA_PARTITIONS=4", "LIKECTL_KAFKA_STRIPES=2"}

// expected is what the release itself made of a store.
type expected struct {
	// Calls carry the release's tokens, version tokens, cursors and event ids.
	Calls  []exchange
	Export []string
	// Days and Views are the results of [histories] and [served.views].
	Days, Views []string `json:",omitempty"`
	// Expires is when the store's tokens expire. They are then replaced with new ones.
	Expires time.Time
}

type exchange struct {
	Request request
	Status  int
	Answer  any
}

// TestWhatTheReleaseStoredOpensWhole serves each store, and wants the release's answers and export.
func TestWhatTheReleaseStoredOpensWhole(t *testing.T) {
	t.Parallel()
	bin := tiertest.Build(t)
	eachRelease(t, func(t *testing.T, folder string) {
		files, err := filepath.Glob(filepath.Join(folder, "*.zip"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			name := strings.TrimSuffix(filepath.Base(file), ".zip")
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				data := unpack(t, file)
				s := serve(t, bin, name, data)
				requireWhole(t, bin, s, data)
				if stores[name].migrateTo != "" {
					for _, step := range []string{"cutover", "finish"} {
						administer(t, bin, s.Server, data, "migrate", step, "--execute")
					}
					requireWhole(t, bin, s, data)
				}
				if _, err := os.Stat(filepath.Join(data, backupFile)); err == nil {
					requireWhole(t, bin, restore(t, bin, name, data), data)
				}
			})
		}
	})
}

func requireWhole(t *testing.T, bin string, at served, data string) {
	t.Helper()
	s := at.Server
	text, err := os.ReadFile(filepath.Join(data, expectedFile))
	require.NoError(t, err)
	var want expected
	require.NoError(t, json.Unmarshal(text, &want))
	require.NotEmpty(t, want.Calls)
	// A backup has no feed. A store with daily rows also knows its Postgres, and starts a new feed when its dump is loaded.
	newFeed := at.data != data || at.dsn != "" && want.Days != nil
	for _, call := range want.Calls {
		if newFeed && strings.HasPrefix(call.Request.Path, "/v1/changes") {
			continue
		}
		if call.Request.Token != "" && time.Until(want.Expires) < 24*time.Hour {
			call.Request.Token = token(t, bin, data, "service")
		}
		eventually(t, func() error { return call.repeat(t, s.URL) })
	}
	if want.Days != nil {
		eventually(t, func() error {
			if got := recent(histories(t, s)); !slices.Equal(got, recent(want.Days)) {
				return fmt.Errorf("the days are %q; the release had %q", got, want.Days)
			}
			return nil
		})
	}
	if want.Views != nil {
		require.Equal(t, want.Views, at.views(t))
	}
	require.Equal(t, want.Export, export(t, bin, s, data))
	administer(t, bin, s, data, "erase", "verify", "--user", erased, "--receipt", filepath.Join(data, receiptFile))
	administer(t, bin, s, data, "reconcile", "--all", "--dry-run")
}

func administer(t *testing.T, bin string, s *tiertest.Server, data string, args ...string) string {
	t.Helper()
	return tiertest.Likectl(t, bin, nil, append(args, "--admin", s.AdminURL, "--data", data)...)
}

// restore serves a store's backup from a new folder with the same secret.
func restore(t *testing.T, bin, name, data string) served {
	t.Helper()
	fresh := t.TempDir()
	require.NoError(t, os.Link(datadir.SecretIn(data), datadir.SecretIn(fresh)))
	tiertest.Likectl(t, bin, lasting, append([]string{"restore", filepath.Join(data, backupFile)}, stores[name].flags(t, fresh)...)...)
	return serve(t, bin, name, fresh)
}

// relocate points a recorded migration to this test's files and servers, which have new addresses.
func relocate(t *testing.T, data string, files ...string) {
	t.Helper()
	path := filepath.Join(data, "migration.json")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	text = regexp.MustCompile(`"file":"[^"]*"(,"fingerprint":"[^"]*")?`).ReplaceAllFunc(text, func([]byte) []byte {
		next := fmt.Appendf(nil, `"file":%q`, files[0])
		files = files[1:]
		return next
	})
	require.NoError(t, os.WriteFile(path, text, 0o600))
}

func unpack(t *testing.T, file string) string {
	t.Helper()
	packed, err := zip.OpenReader(file)
	require.NoError(t, err)
	defer func() { require.NoError(t, packed.Close()) }()
	data := t.TempDir()
	require.NoError(t, os.CopyFS(data, packed))
	for _, f := range packed.File {
		require.NoError(t, os.Chmod(filepath.Join(data, f.Name), f.Mode().Perm()))
	}
	require.NoError(t, os.Chmod(data, 0o700))
	// An upgrade keeps its folder. With this file, the feed would notice the copy and expire its cursors.
	require.NoError(t, os.RemoveAll(filepath.Join(data, "feed-end.json")))
	return data
}

// served is a server with its store. The dsn is empty for SQLite.
type served struct {
	*tiertest.Server

	data, dsn string
}

// serve starts a server on an unpacked store, as after an upgrade.
func serve(t *testing.T, bin, name, data string) served {
	t.Helper()
	env, flags, target, dsn := lasting, stores[name].flags(t, data), "", ""
	if dump, err := os.ReadFile(filepath.Join(data, dumpFile)); err == nil {
		server := containers.SharedPostgres(t)
		dsn = server.Database(t)
		database := containers.DatabaseName(dsn)
		require.NoError(t, server.Copy(t.Context(), "/tmp/"+database, dump))
		_, err := server.Exec(t.Context(), "psql", "-U", "postgres", "-v", "ON_ERROR_STOP=1", "-1qf", "/tmp/"+database, database)
		require.NoError(t, err)
		if target = postgresTarget(t, dsn); stores[name].migrateTo == "" {
			env, target = onServers(t, dsn), flags[len(flags)-1]
		}
		tiertest.Likectl(t, bin, env, "schema", "up", "-c", target)
	}
	if stores[name].migrateTo != "" {
		relocate(t, data, flags[len(flags)-1], target)
	}
	return served{tiertest.StartServer(t, bin, env, flags...), data, dsn}
}

func onServers(t *testing.T, dsn string) []string {
	t.Helper()
	return append([]string{"LIKECTL_POSTGRES_DSN=" + dsn, "LIKECTL_REDIS_ADDRS=" + containers.StartRedis(t).Addr()}, lasting...)
}

func export(t *testing.T, bin string, s *tiertest.Server, data string) []string {
	t.Helper()
	lines := strings.Split(administer(t, bin, s, data, "export"), "\n")
	slices.Sort(lines)
	return lines
}

// repeat sends the request again. The answer may have more members than the recorded one.
func (e exchange) repeat(t *testing.T, base string) error {
	t.Helper()
	a := e.Request.send(t, base)
	var got any
	if json.Unmarshal([]byte(a.body), &got) != nil || a.status != e.Status || !includes(got, e.Answer) {
		return fmt.Errorf("%s %s: %d %s; the release answered %d %v", e.Request.Method, e.Request.Path, a.status, a.body, e.Status, e.Answer)
	}
	return nil
}

// varying are the members that differ from one answer to the next.
var varying = []string{"as_of", "cached", "took_ms", "request_id", "title", "detail"}

func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		members, _ := got.(map[string]any)
		for name, value := range want {
			if !slices.Contains(varying, name) && !includes(members[name], value) {
				return false
			}
		}
		return members != nil
	case []any:
		list, _ := got.([]any)
		return slices.EqualFunc(list, want, includes)
	default:
		return got == want
	}
}

// eventually waits for what is spooled, logged or cached.
func eventually(t *testing.T, try func() error) {
	t.Helper()
	err := try()
	for limit := time.Now().Add(time.Minute); err != nil && time.Now().Before(limit); err = try() {
		require.NoError(t, retry.Sleep(t.Context(), 100*time.Millisecond))
	}
	require.NoError(t, err)
}

// write repeats a request until it has the status: a backend may be away for a moment.
func write(t *testing.T, s *tiertest.Server, r request, status int) (a answer) {
	t.Helper()
	eventually(t, func() error {
		if a = r.send(t, s.URL); a.status != status {
			return fmt.Errorf("%s %s %s: %d %s, want %d", r.Method, r.Path, r.Body, a.status, a.body, status)
		}
		return nil
	})
	return a
}

func token(t *testing.T, bin, data, scope string) string {
	t.Helper()
	return tiertest.Likectl(t, bin, nil, "token", "--data", data, "--user", "1", "--scope", scope, "--ttl", "3650d")
}

// edge is a write on a post.
func edge(method, route, token, members string) request {
	return request{Method: method, Path: "/v1/" + route, Token: token, Body: `{"item_type":"post",` + members + `}`}
}

func like(token, user, item string) request {
	return edge(http.MethodPost, "like", token, fmt.Sprintf(`"user_id":%q,"item_id":%q`, user, item))
}
