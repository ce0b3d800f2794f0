package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	neturl "net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/result"
	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/server"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestMain(m *testing.M) { containers.Main(m) }

func execute(t *testing.T, args ...string) (out string, code int, err error) {
	t.Helper()
	cmd := NewBenchCmd()
	var b bytes.Buffer
	cmd.SetArgs(args)
	cmd.SetOut(&b)
	cmd.SetErr(io.Discard)
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	err = cmd.ExecuteContext(t.Context())
	return b.String(), cli.CodeOf(err), err
}

// serve starts a server on a new data folder.
func serve(t *testing.T) (api, admin, data string) {
	t.Helper()
	return serveWith(t, config.Default())
}

func serveWith(t *testing.T, cfg config.Config) (api, admin, data string) {
	t.Helper()
	cfg.Data, cfg.Listen, cfg.AdminListen = t.TempDir(), "127.0.0.1:0", "127.0.0.1:0"
	s, err := server.Open(t.Context(), cfg, service.Quiet(), false)
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx) }()
	t.Cleanup(func() { stop(); require.NoError(t, <-done) })
	return "http://" + s.Addr(), "http://" + s.AdminAddr(), cfg.Data
}

func TestARunEndToEnd(t *testing.T) {
	api, admin, data := serve(t)
	file := filepath.Join(t.TempDir(), "r.json")
	common := []string{"--url", api, "--admin", admin, "--data", data, "--duration", "1s", "--warmup", "0s", "--connections", "8", "--items", "1000", "--users", "1000"}
	args := append([]string{
		"run", "--workload", "default", "--rate", "0", "--preload", "5000", "--out", file, "--watch", "me=" + strconv.Itoa(os.Getpid()), "--expect", "counts.errors<=0",
	}, common...)
	out, code, err := execute(t, args...)
	require.NoError(t, err, out)
	require.Zero(t, code)
	require.Contains(t, out, "VALID")
	require.Contains(t, out, "1,000 counts checked, all exact")
	runs, err := result.Read(file)
	require.NoError(t, err)
	require.True(t, runs[0].Valid())
	require.GreaterOrEqual(t, runs[0].Check.Counters, int64(1000), "every item was preloaded")
	counts, ok := runs[0].Kind("counts")
	require.True(t, ok)
	require.Positive(t, counts.OK)
	require.Equal(t, counts.OK, counts.Latency.Count)

	_, code, err = execute(t, append([]string{"run", "--workload", "write", "--rate", "0", "--expect", "write.p99<=1ns"}, common...)...)
	require.Equal(t, cli.Threshold, code)
	require.ErrorContains(t, err, "write.p99<=1ns: it was")

	out, code, err = execute(t, "report", "--format", "markdown", file)
	require.NoError(t, err)
	require.Zero(t, code)
	require.Contains(t, out, "| default |")
	_, _, err = execute(t, "compare", file, file)
	require.ErrorContains(t, err, "too few", "one second says nothing")
	_, code, err = execute(t, append([]string{"run", "--out", filepath.Join(t.TempDir(), "none", "r.json")}, common...)...)
	require.Equal(t, cli.Usage, code)
	require.ErrorContains(t, err, "--out")
}

// A count that is wrong makes a run invalid, however fast it was.
func TestAWrongCountMakesARunInvalid(t *testing.T) {
	r := result.Run{Invalid: []string{"1 of 5 counts differ from their edges"}}
	err := verdict(&r)
	require.Equal(t, cli.Threshold, cli.CodeOf(err))
	require.ErrorContains(t, err, "1 of 5 counts differ")
}

func TestASearchEndToEnd(t *testing.T) {
	api, admin, data := serve(t)
	file := filepath.Join(t.TempDir(), "search.json")
	args := append(strings.Fields("capacity --workload cold --items 20 --from 50 --to 80 --poisson=false --duration 100ms --warmup 0s --limit write.p99<=1m"),
		"--url", api, "--admin", admin, "--data", data, "--out", file)
	out, _, err := execute(t, args...)
	runs, readErr := result.Read(file)
	require.NoError(t, readErr)
	held, _ := result.Search{Runs: runs}.Knee()
	require.Equal(t, held == nil, err != nil, "a stalled machine may hold no rate: %v", err)
	require.Regexp(t, `^Tier 1 \(SQLite\) h.*\n\nLimit +a P99 of 60000 ms for likes\nGave way `, out)
	again, _, err := execute(t, "report", file)
	require.NoError(t, err)
	require.Equal(t, out, again, "the file has all that the verdict needs")
}

// interrupter cancels a command once it has printed something.
type interrupter struct {
	bytes.Buffer
	cancel func()
}

func (w *interrupter) WriteString(text string) (int, error) {
	w.cancel()
	return w.Buffer.WriteString(text)
}

func TestAnInterruptKeepsTheResult(t *testing.T) {
	api, admin, data := serve(t)
	for _, command := range []string{"run --rate 50", "capacity --from 50"} {
		file := filepath.Join(t.TempDir(), "r.json")
		ctx, cancel := context.WithCancel(t.Context())
		out := &interrupter{cancel: cancel}
		cmd := NewBenchCmd()
		cmd.SetArgs(append(strings.Fields(command+" --workload cold --items 20 --poisson=false --duration 100ms --warmup 0s"),
			"--url", api, "--admin", admin, "--data", data, "--out", file))
		cmd.SetOut(out)
		cmd.SetErr(io.Discard)
		if strings.HasPrefix(command, "capacity") {
			cmd.SetErr(&interrupter{cancel: cancel}) // the line for its first run
		}
		cmd.SilenceUsage = true
		err := cmd.ExecuteContext(ctx)
		cancel()
		require.Equal(t, cli.Interrupted, cli.CodeOf(err), err)
		require.Regexp(t, `^Tier 1 \(SQLite\) `, out.String())
		runs, err := result.Read(file)
		require.NoError(t, err)
		require.Len(t, runs, 1)
		require.Positive(t, runs[0].Achieved)
	}
}

func TestViewsAreSentAndChecked(t *testing.T) {
	for _, kind := range []string{"integer", "text"} {
		cfg, err := config.Load("", map[string]any{"ids.users": kind, "ids.items": kind, "limits.enabled": false})
		require.NoError(t, err)
		api, admin, data := serveWith(t, cfg)
		run := func(api, workload string) (string, error) {
			args := strings.Fields("run --rate 0 --duration 200ms --warmup 0s --connections 2 --users 40 --items 60 --workload " + workload)
			out, _, err := execute(t, append(args, "--url", api, "--admin", admin, "--data", data)...)
			return out, err
		}
		for _, workload := range []string{"view", "views", "views", "views --product", "view --product"} {
			out, err := run(api, workload)
			require.NoError(t, err, out)
			require.Regexp(t, `counts? checked, all exact`, out)
		}
		for _, copies := range []int{0, 2} {
			_, err = run(miscounting(t, api, copies), "views")
			require.Equal(t, cli.Threshold, cli.CodeOf(err), err)
			require.ErrorContains(t, err, "differed from the likes or views")
		}
	}
}

// miscounting returns a proxy that acknowledges each batch of views, and has the server count it a number of times.
func miscounting(t *testing.T, api string, copies int) string {
	t.Helper()
	target, err := neturl.Parse(api)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/views" {
			proxy.ServeHTTP(w, r)
			return
		}
		body, _ := io.ReadAll(r.Body)
		withoutID := regexp.MustCompile(`,"event_id":"[^"]*"`).ReplaceAll(body, nil)
		for range copies {
			again := httptest.NewRequest(r.Method, r.URL.Path, bytes.NewReader(withoutID))
			again.Header = r.Header
			proxy.ServeHTTP(httptest.NewRecorder(), again)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestUsageErrors(t *testing.T) {
	for _, c := range []struct {
		want string
		args []string
	}{
		{`workload "x" is unknown`, []string{"run", "--workload", "x"}},
		{"http://HOST:PORT", []string{"run", "--url", "https://example.org"}},
		{"0 connections", []string{"run", "--connections", "0"}},
		{"a rate of -1", []string{"run", "--rate", "-1"}},
		{"want KIND.MEASURE<=VALUE", []string{"run", "--expect", "write.p98<=1s"}},
		{"want KIND.MEASURE<=VALUE", []string{"run", "--expect", "likes.p99<=1s"}},
		{"want KIND.MEASURE<=VALUE", []string{"capacity", "--limit", "write.p99<=fast"}},
		{"sends no requests of the kind feed", []string{"capacity", "--limit", "feed.p99<=1s"}},
		{"want NAME=PID", []string{"run", "--watch", "x"}},
		{"there is no process", []string{"run", "--watch", "x=999999999"}},
		{"have no more than 4", []string{"run", "--users", "2", "--items", "2", "--preload", "5"}},
		{"--from, --to and --precision", []string{"capacity", "--from", "0"}},
		{"replace the items' owners", []string{"run", "--item-id", "1", "--workload", "mixed"}},
		{"exclude each other", []string{"run", "--item-id", "1", "--items", "5"}},
		{"--format pdf", []string{"report", "--format", "pdf", "x"}},
	} {
		_, code, err := execute(t, c.args...)
		require.ErrorContains(t, err, c.want)
		require.Equal(t, cli.Usage, code, c.args)
	}
	_, code, err := execute(t, "run", "--admin", "http://127.0.0.1:1", "--data", t.TempDir())
	require.Equal(t, cli.Failure, code)
	require.ErrorContains(t, err, "nothing was sent: no server runs at http://127.0.0.1:1")
}

// A run whose API is not there ends at once instead of failing for its whole time.
func TestWithoutAnAPINoRequestIsSent(t *testing.T) {
	_, admin, data := serve(t)
	_, code, err := execute(t, "run", "--url", "http://127.0.0.1:1", "--admin", admin, "--data", data, "--duration", "1h")
	require.Equal(t, cli.Failure, code)
	require.ErrorContains(t, err, "no request was sent: no API responds at http://127.0.0.1:1, set its address with --url")
	_, _, err = execute(t, "run", "--admin", admin, "--data", t.TempDir())
	require.ErrorContains(t, err, "no secret in", "a server runs, but on another folder")
}

func TestPreloadMakesEdgesOnce(t *testing.T) {
	api, admin, data := serve(t)
	args := []string{
		"run", "--url", api, "--admin", admin, "--data", data, "--duration", "1s", "--warmup", "0s", "--rate", "0", "--workload", "count",
		"--users", "100", "--items", "70", "--preload", "7000", "--connections", "2",
	}
	for range 2 {
		out, _, err := execute(t, args...)
		require.NoError(t, err, out)
		require.Contains(t, out, "70 counts checked, all exact")
	}
	out, _, err := execute(t, append(args, "--output", "json")...)
	require.NoError(t, err)
	require.Contains(t, out, `"counters":70,"different":0`)
	out, _, err = execute(t, append(args, "--workload", "hot", "--preload", "0", "--duration", "100ms")...)
	require.NoError(t, err)
	require.Contains(t, out, " 1 count checked", "of the 70 in the store")
}

func TestTheLogOfPostgresIsMeasured(t *testing.T) {
	dsn := containers.SharedPostgres(t).Database(t)
	_, err := postgres.SchemaUp(t.Context(), dsn)
	require.NoError(t, err)
	cfg := config.Default()
	cfg.Postgres.DSN = config.Secret(dsn)
	api, admin, data := serveWith(t, cfg)
	t.Setenv("LIKECTL_POSTGRES_DSN", dsn)
	file := filepath.Join(t.TempDir(), "r.json")
	out, _, err := execute(t, "run", "--url", api, "--admin", admin, "--data", data, "--workload", "write", "--rate", "0", "--duration", "2s", "--warmup", "0s",
		"--connections", "8", "--out", file)
	require.NoError(t, err, out)
	require.Contains(t, out, "bytes a like")
	runs, err := result.Read(file)
	require.NoError(t, err)
	s := runs[0].Server
	require.Greater(t, s.Log, int64(50*s.Operations), "%+v", s)
	require.Positive(t, s.Flushes)
	require.Positive(t, runs[0].Series[0].Log)
	out, _, err = execute(t, "report", "--format", "html", file)
	require.NoError(t, err)
	require.Contains(t, out, "WAL per second")
}

func TestAReportHasTheFormatOfItsFile(t *testing.T) {
	dir := t.TempDir()
	run := filepath.Join(dir, "run.json")
	require.NoError(t, os.WriteFile(run, []byte(`{"format":`+strconv.Itoa(result.Format)+`}`), 0o600))
	for _, test := range []struct {
		name, format string
		flags        []string
	}{
		{"x.html", "html", nil},
		{"x.HTM", "html", nil},
		{"x.md", "markdown", nil},
		{"x.txt", "text", nil},
		{"x.html", "text", []string{"--format", "text"}},
	} {
		want, _, err := execute(t, "report", "--format", test.format, run)
		require.NoError(t, err)
		file := filepath.Join(dir, test.name)
		_, _, err = execute(t, append([]string{"report", "--out", file, run}, test.flags...)...)
		require.NoError(t, err)
		got, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, want, string(got), test)
	}
}

func TestARunFollowsItsFileAndRefusesAStoreInUse(t *testing.T) {
	for _, kind := range []string{"integer", "text"} {
		cfg, err := config.Load("", map[string]any{"ids.users": kind, "ids.items": kind, "limits.enabled": false})
		require.NoError(t, err)
		api, url, data := serveWith(t, cfg)
		file := filepath.Join(t.TempDir(), "staging.yaml")
		text := fmt.Sprintf("listen: %s\nadmin_listen: %s\ndata: %s\n", api, url, data)
		require.NoError(t, os.WriteFile(file, []byte(strings.ReplaceAll(text, "http://", "")), 0o600))
		cfg.Data = data
		admin, err := service.AdminClient(cfg, url)
		require.NoError(t, err)
		t.Cleanup(admin.Close)
		served, err := admin.Describe(t.Context())
		require.NoError(t, err)
		user, err := served.IDs.Parse(t.Context(), ids.Users, ids.Create, "1")
		require.NoError(t, err)
		item, err := served.IDs.Parse(t.Context(), ids.Items, ids.Create, "1")
		require.NoError(t, err)
		own := likes.Edge{Counter: likes.Likes, User: likes.UserID(user[0]), Item: likes.Item{Type: 1, ID: likes.ItemID(item[0])}}
		run := func(workload string) error {
			cmd := NewBenchCmd()
			cmd.SetArgs(append([]string{"run", "-c", file}, strings.Fields("--rate 0 --duration 300ms --warmup 0s --connections 1 --items 50 --workload "+workload)...))
			cmd.SetOut(io.Discard)
			cmd.SetErr(io.Discard)
			return cmd.ExecuteContext(t.Context())
		}

		for _, more := range []string{"toggles --users 1", "write --product --users 40", "feed --product --users 40", "mixed --product --users 40"} {
			require.NoError(t, run(more+" --preload 50"), "%s ids, %s", kind, more)
		}
		require.NoError(t, admin.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: own, Fixed: 1}})[0].Err)
		for _, more := range []string{"write", "views", "counts --product"} {
			require.ErrorContains(t, run(more+" --users 40"), "likes of real users", "%s ids, %s", kind, more)
		}
	}
}
