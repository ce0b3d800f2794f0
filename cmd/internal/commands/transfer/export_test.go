package transfer

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// executeExport runs a command and returns what it printed and its exit code.
func executeExport(ctx context.Context, cmd *cobra.Command, args ...string) (out, errOut string, code int, err error) {
	var stdout, stderr bytes.Buffer
	cmd.SetArgs(args)
	cmd.SetOut(&stdout)
	cmd.SetErr(&stderr)
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	err = cmd.ExecuteContext(ctx)
	return stdout.String(), stderr.String(), cli.CodeOf(err), err
}

const likesFile = `user_id,item_type,item_id,action,liked_at,counter
1,post,1,like,2024-05-06T07:08:09.123456Z,likes
2,post,1,like,2011-02-03T04:05:06Z,likes
2,post,1,like,,saves
3,post,1,like,2024-05-06T07:08:10Z,likes
3,post,1,unlike,2024-05-06T07:08:11Z,likes
3,reel,9223372036854775807,like,2024-05-06T07:08:12Z,likes
`

func importBack(t *testing.T, path string, store ...string) {
	t.Helper()
	_, _, code, err := executeExport(t.Context(), NewImportCmd(), append([]string{path}, store...)...)
	require.NoError(t, err)
	require.Zero(t, code)
}

// TestRoundTripBetweenPostgresAndSQLite exports from a Postgres, imports into an
// empty data folder and exports again: the files are equal, to the byte.
func TestRoundTripBetweenPostgresAndSQLite(t *testing.T) {
	server := containers.SharedPostgres(t)
	dsn := server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	dir := t.TempDir()
	in, first, second := filepath.Join(dir, "in.csv"), filepath.Join(dir, "first.jsonl.gz"), filepath.Join(dir, "second.jsonl.gz")
	require.NoError(t, os.WriteFile(in, []byte(likesFile), 0o600))
	remote := []string{"--dsn", dsn, "--data", filepath.Join(dir, "remote")}
	embedded := []string{"--data", filepath.Join(dir, "embedded")}
	importBack(t, in, remote...)

	out, errOut, _, err := executeExport(t.Context(), NewExportCmd(), append(remote, "-o", first)...)
	require.NoError(t, err)
	require.Empty(t, out)
	require.Contains(t, errOut, "exported 3 likes and 1 save to "+first)
	importBack(t, first, append(embedded, "--create")...)
	_, _, _, err = executeExport(t.Context(), NewExportCmd(), append(embedded, "-o", second)...)
	require.NoError(t, err)
	a, err := os.ReadFile(first)
	require.NoError(t, err)
	b, err := os.ReadFile(second)
	require.NoError(t, err)
	require.Equal(t, a, b)
	require.Equal(t, []byte{0x1f, 0x8b}, a[:2], "gzipped")

	text, _, _, err := executeExport(t.Context(), NewExportCmd(), append(embedded, "--format", "csv")...)
	require.NoError(t, err)
	require.Regexp(t, `(?s)^user_id,item_type,item_id,liked_at,counter
1,post,1,2024-05-06T07:08:09.123456Z,likes
2,post,1,2011-02-03T04:05:06Z,likes
3,reel,9223372036854775807,2024-05-06T07:08:12Z,likes
2,post,1,,saves
$`, text)

	// One user's export is JSON and includes saves. It is the same through the server and directly.
	text, _, _, err = executeExport(t.Context(), NewExportCmd(), append(remote, "--user", "2", "--format", "jsonl")...)
	require.NoError(t, err)
	require.Equal(t, 2, strings.Count(text, "\n"))
	for line := range strings.Lines(text) {
		var l map[string]string
		require.NoError(t, json.Unmarshal([]byte(line), &l))
		require.Equal(t, "2", l["user_id"])
	}
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer func() { _ = conn.Close(context.Background()) }()
	var n int
	require.NoError(t, conn.QueryRow(t.Context(), "select count(*) from edges where liked and user_id = 2").Scan(&n))
	require.Equal(t, 2, n)
}

func TestInterruptedLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	cfg := config.Default()
	cfg.Data = filepath.Join(dir, "data")
	assembly, err := service.Assemble(t.Context(), cfg, service.Options{Create: true, Register: true, KeepBacklog: true})
	require.NoError(t, err)
	require.NoError(t, assembly.Close(t.Context()))
	svc, err := service.Target{Config: cfg}.Open(t.Context(), service.Options{})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for path, want := range map[string]string{filepath.Join(dir, "x.csv"): "no file was written", "-": "up to 0 lines"} {
		o := exportOptions{Path: path, Format: "csv"}
		sum, err := exportTo(ctx, io.Discard, io.Discard, o, svc)
		err = explainExportError(ctx, o, sum, err)
		require.ErrorContains(t, err, want)
		require.Equal(t, cli.Interrupted, cli.CodeOf(err))
	}
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 1, "the data folder")
	require.NoError(t, svc.Close(t.Context()))
}

func TestInterruptedWhileConnecting(t *testing.T) {
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	go func() {
		conn, err := silent.Accept()
		if err != nil {
			return
		}
		interrupt()
		_ = conn.Close()
	}()
	cfg := config.Default()
	cfg.Postgres.DSN = config.Secret("postgres://likectl@" + silent.Addr().String() + "/likes")
	o := exportOptions{Path: filepath.Join(t.TempDir(), "x.csv"), Format: "csv", Target: service.Target{Config: cfg}}

	err = runExport(ctx, io.Discard, io.Discard, o)

	require.ErrorContains(t, err, "interrupted; no file was written")
	require.Equal(t, cli.Interrupted, cli.CodeOf(err))
}

// withSecret returns a data folder of a server.
func withSecret(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	_, err := datadir.Secret(dir)
	require.NoError(t, err)
	return dir
}

func TestExportUsageErrors(t *testing.T) {
	for _, c := range []struct {
		want string
		args []string
	}{
		{`--format: format "xml" is unknown`, []string{"--format", "xml"}},
		{"leave out .gz", []string{"-o", "likes.parquet.gz"}},
		{`--user: "01" is not an id`, []string{"--user", "01"}},
		{`--user: "" is not an id`, []string{"--user", ""}},
		{"takes neither --kind nor --user", []string{"--replica", "--user", "2"}},
		{"--replica reads the databases directly", []string{"--replica", "--admin", "http://127.0.0.1:1", "--data", withSecret(t)}},
		{"--out is empty", []string{"-o", ""}},
		{"--admin:", []string{"--admin", "nowhere", "--data", withSecret(t)}},
	} {
		t.Run(c.want, func(t *testing.T) {
			_, _, code, err := executeExport(t.Context(), NewExportCmd(), c.args...)
			require.ErrorContains(t, err, c.want)
			require.Equal(t, cli.Usage, code)
		})
	}
}

func TestFormatFollowsTheName(t *testing.T) {
	for path, want := range map[string]string{
		"-": "csv", "a": "csv", "a.csv.gz": "csv", "a.jsonl": "jsonl", "a.jsonl.gz": "jsonl", "a.ndjson": "jsonl",
		"a.parquet": "parquet", "parquet": "csv",
	} {
		got, err := formatOf("", path, io.Discard)
		require.NoError(t, err)
		require.EqualValues(t, want, got, path)
	}
}

func TestExportExamplesParse(t *testing.T) {
	t.Setenv("LIKECTL_POSTGRES_DSN", "")
	for line := range strings.Lines(NewExportCmd().Example) {
		_, command, _ := strings.Cut(line, "likectl export ")
		cmd := newExportCmd(func(context.Context, io.Writer, io.Writer, exportOptions) error { return nil })
		cmd.SetArgs(strings.Fields(strings.Replace(command, "configs/", "../../../../configs/", 1)))
		require.NoError(t, cmd.Execute(), line)
	}
}

// TestPseudonymsRotate exports before and after the salt has reached its age.
func TestPseudonymsRotate(t *testing.T) {
	dir := t.TempDir()
	in, saltFile := filepath.Join(dir, "in.csv"), filepath.Join(dir, "salt")
	require.NoError(t, os.WriteFile(in, []byte(likesFile), 0o600))
	store := []string{"--data", filepath.Join(dir, "data")}
	importBack(t, in, append(store, "--create")...)
	names := func() map[string]bool {
		text, _, _, err := executeExport(t.Context(), NewExportCmd(), append(store, "--pseudonymise", "--salt-file", saltFile, "--rotate-after", "7d")...)
		require.NoError(t, err)
		all := map[string]bool{}
		for line := range strings.Lines(text) {
			name, _, _ := strings.Cut(line, ",")
			all[name] = true
		}
		delete(all, "pseudonym")
		require.Len(t, all, 3)
		return all
	}
	first := names()
	require.Equal(t, first, names())

	b, err := os.ReadFile(saltFile)
	require.NoError(t, err)
	var file map[string]string
	require.NoError(t, json.Unmarshal(b, &file))
	old := file["salt"]
	file["made_at"] = time.Now().Add(-8 * 24 * time.Hour).Format(time.RFC3339)
	b, err = json.Marshal(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(saltFile, b, 0o600))
	for name := range names() {
		require.False(t, first[name])
	}
	b, err = os.ReadFile(saltFile)
	require.NoError(t, err)
	require.NotContains(t, string(b), old, "the old salt is gone")
	require.NoError(t, os.Chmod(saltFile, 0o644))
	_, _, code, err := executeExport(t.Context(), NewExportCmd(), append(store, "--pseudonymise", "--salt-file", saltFile)...)
	require.ErrorContains(t, err, "0644")
	require.Equal(t, cli.Failure, code)
}

// A failover can lose a text id, while the log still has its likes.
func TestAnExportFinishesWithoutLostTextIDs(t *testing.T) {
	t.Setenv("LIKECTL_IDS_USERS", "text")
	t.Setenv("LIKECTL_IDS_ITEMS", "text")
	dsn, dir := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp), t.TempDir()
	store, path := []string{"--dsn", dsn, "--data", filepath.Join(dir, "data")}, filepath.Join(dir, "file.csv")
	load := func(text string, args ...string) {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		importBack(t, path, append(args, store...)...)
	}
	load("user_id,item_type,item_id\nann,post,kept\nann,post,lost\nbob,post,kept\n")
	load("item_type,item_id,owner_id,visibility\npost,kept,bob,private\npost,lost,ann,private\n", "--kind", "items")
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	_, err = conn.Exec(t.Context(), "delete from text_ids where name in ('bob', 'lost')")
	require.NoError(t, err)

	for kind, want := range map[string]string{"likes": `"ann",post,"kept",.*`, "items": `post,"kept",,private,live,shown`} {
		_, _, code, err := executeExport(t.Context(), NewExportCmd(), append([]string{"--kind", kind, "-o", path}, store...)...)
		require.ErrorContains(t, err, "leaves out 2 of its rows")
		require.Equal(t, 1, code)
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Regexp(t, "^.*\n"+want+"\n$", string(text))
	}
	load("user_id,item_type,item_id\nbob,post,lost\n")
	out, _, _, err := executeExport(t.Context(), NewExportCmd(), store...)
	require.NoError(t, err)
	require.Equal(t, 5, strings.Count(out, "\n"), "the ids are back with their rows")
}
