package conformancetest

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/porttest"
)

// loggingMiddleware can flush, but hides the connection. It also signs in the user that the query names.
const loggingMiddleware = `
type recorder struct {
	http.ResponseWriter
	status int
}

func (r *recorder) WriteHeader(status int) { r.status = status; r.ResponseWriter.WriteHeader(status) }
func (r *recorder) Flush()                 { r.ResponseWriter.(http.Flusher).Flush() }

func logged(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rec := &recorder{w, 200}
		next.ServeHTTP(rec, r)
		log.Print(r.URL.Path, " ", rec.status)
	})
}
`

// found returns the first group of a pattern in a text.
func found(t *testing.T, text, pattern string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	require.NotNil(t, m, pattern)
	return m[1]
}

func replaced(t *testing.T, text, pattern, by string) string {
	t.Helper()
	require.Regexp(t, pattern, text)
	return regexp.MustCompile(pattern).ReplaceAllLiteralString(text, by)
}

func fileText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// blog is the program of docs/go.md. All its copies log to one file.
type blog struct {
	t           *testing.T
	dir, manual string
	env         []string
	db          *pgxpool.Pool
	likes       int
}

func (b *blog) file(name string) string { return filepath.Join(b.dir, name) }

func (b *blog) block(name string) string {
	return found(b.t, b.manual, `(?s)\n(?://|--) `+name+"\n(.*?)```")
}

func (b *blog) build(main string) {
	require.NoError(b.t, os.WriteFile(b.file("main.go"), []byte(main), 0o600))
	require.NoError(b.t, os.WriteFile(b.file("notify.go"), []byte(b.block("notify.go")), 0o600))
	out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", b.file("blog"), b.file("main.go"), b.file("notify.go")).CombinedOutput()
	require.NoError(b.t, err, "%s", out)
}

// start runs a copy, and saves what it prints.
func (b *blog) start(address, printed string) (stop func()) {
	cmd := exec.CommandContext(b.t.Context(), "sh", "-c", "exec ./blog >"+printed+" 2>>log")
	cmd.Dir, cmd.Env = b.dir, append(append(os.Environ(), b.env...), "ADDRESS="+address)
	require.NoError(b.t, cmd.Start())
	require.EventuallyWithT(b.t, func(c *assert.CollectT) {
		fetch(require.New(c), http.MethodGet, "http://"+address, "", "")
	}, time.Minute, 20*time.Millisecond)
	return func() {
		require.NoError(b.t, cmd.Process.Signal(syscall.SIGTERM))
		require.NoError(b.t, cmd.Wait())
	}
}

// visit does what the page's button does, and checks the live count, the notification and the first query of docs/queries.md.
func (b *blog) visit(address, user string) {
	t, r, origin := b.t, require.New(b.t), "http://"+address
	_, page := fetch(r, http.MethodGet, origin, "", "")
	api := found(t, page, `src="(.*)/like-button.js"`)
	if strings.HasPrefix(api, "/") {
		api = origin + api
	} else {
		preflight, err := http.NewRequest(http.MethodOptions, api+"/v1/like", nil)
		r.NoError(err)
		preflight.Close = true
		preflight.Header = http.Header{"Origin": {origin}, "Access-Control-Request-Method": {"POST"}, "Access-Control-Request-Headers": {"authorization"}}
		response, err := http.DefaultClient.Do(preflight)
		r.NoError(err)
		r.NoError(response.Body.Close())
		r.Equal(origin, response.Header.Get("Access-Control-Allow-Origin"))
	}
	status, _ := fetch(r, http.MethodGet, api+"/like-button.js", "", "")
	r.Equal(http.StatusOK, status)
	_, token := fetch(r, http.MethodGet, origin+found(t, page, `data-token-url="(.*?)"`)+"?user="+user, "", "")

	await := watch(t, http.DefaultClient, api, "hello")
	await(b.likes)
	status, body := fetch(r, http.MethodPost, api+"/v1/like", token, `{"item_type":"post","item_id":"hello"}`)
	r.Equal(http.StatusOK, status, body)
	b.likes++
	await(b.likes)
	_, body = fetch(r, http.MethodGet, api+"/v1/likers?item_type=post&item_id=hello&counter=saves", token, "")
	r.Contains(body, `"hidden":true`)

	r.Eventually(func() bool { return strings.Contains(fileText(t, b.file("log")), "to cy: "+user+" likes hello") }, time.Minute, 20*time.Millisecond)
	var id string
	var count int
	query := found(t, fileText(t, "../../../docs/queries.md"), "(?s)```sql\n(select .*?)```")
	r.NoError(b.db.QueryRow(t.Context(), query).Scan(&id, &count))
	r.Equal(fmt.Sprint("hello ", b.likes), fmt.Sprint(id, " ", count))
}

func TestTheManualLeadsFromAProgramToTier2(t *testing.T) {
	t.Parallel()
	dsn, bin := containers.SharedPostgres(t).Database(t), tiertest.Build(t)
	db, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	defer db.Close()
	secretInEnv := "LIKECTL_SECRET=" + hex.EncodeToString(secret)
	b := &blog{t: t, dir: t.TempDir(), manual: fileText(t, "../../../docs/go.md"), db: db, env: []string{secretInEnv, "DATABASE_URL=" + dsn}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(fileText(t, b.file("log")))
		}
	})
	require.NoError(t, errOf(db.Exec(t.Context(), b.block("tables.sql")+"create table posts as select 'hello' as id, 7 as author_id")))

	main := replaced(t, b.block("main.go"), `address, mux\)`, "address, logged(mux))") + loggingMiddleware
	main = replaced(t, main, `\*http.Request\) string { return "ann" }`, `r *http.Request) string { return r.FormValue("user") }`)
	b.build(main)
	first, second := porttest.MustAddr(t), porttest.MustAddr(t)
	stopFirst, stopSecond := b.start(first, "server.yaml"), b.start(second, "/dev/null")
	b.visit(first, "ann")
	b.visit(second, "bob")

	env := []string{secretInEnv, "LIKECTL_POSTGRES_DSN=" + dsn, "LIKECTL_REDIS_ADDRS=" + containers.SharedRedis(t).Addr(), "LIKECTL_DATA=" + t.TempDir()}
	command := func(verb string) []string {
		return strings.Fields(strings.Replace(found(t, b.manual, "`likectl ("+verb+" -c .*?)`"), "server.yaml", b.file("server.yaml"), 1))
	}
	server := tiertest.StartServer(t, bin, env, command("serve")[1:]...)
	plan := exec.Command(bin, "migrate", "plan", "-c", b.file("server.yaml"), "--to", "2")
	plan.Env = append(os.Environ(), env...)
	out, err := plan.CombinedOutput()
	require.Error(t, err, "%s", out)
	require.Contains(t, string(out), "runs inside another program")

	stopFirst()
	stopSecond()
	dialing := strings.Replace(found(t, b.manual, "(?s)   ```go\n(.*?)```"), "http://127.0.0.1:8080", server.URL, 1)
	main = replaced(t, main, `(?s)check\(likepgx.Migrate.*service.Handler\(.*?\n`, dialing)
	b.build(replaced(t, main, `"likectl/pkg/likectl/\w+"`, ""))
	require.NoError(t, errOf(db.Exec(t.Context(), "delete from notifications where liker = 'ann'"))) // only the stored cursor now prevents a second one
	require.NoError(t, server.Pause())                                                               // the program starts and serves its page all the same
	stopFirst, stopSecond = b.start(first, "/dev/null"), b.start(second, "/dev/null")
	require.NoError(t, server.Signal(syscall.SIGCONT))
	b.visit(first, "dee")

	tiertest.Likectl(t, bin, env, command("migrate run")...)
	_, metrics := fetch(require.New(t), http.MethodGet, server.AdminURL+"/metrics", "", "")
	require.Contains(t, metrics, "likectl_tier 2")
	b.visit(first, "eve")
	stopFirst()
	stopSecond()
	require.Equal(t, b.likes, strings.Count(fileText(t, b.file("log")), "to cy: "), "one notification for each like")
}
