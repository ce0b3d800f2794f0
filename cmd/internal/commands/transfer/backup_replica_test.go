package transfer_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/klauspost/compress/zstd"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/commands/transfer"
	"likectl/cmd/internal/commands/users"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

// replicated is a service with text ids, whose databases have replicas.
type replicated struct {
	t        *testing.T
	dir      string
	dsns     []string
	replicas []string
	standby  string // the standby's default database
	// config returns the service's own settings, given the replicas.
	config func(replicas []string) string
}

// newReplicated prepares two databases.
func newReplicated(t *testing.T) *replicated {
	pair := containers.StartPostgresPair(t, "max_standby_streaming_delay=0", "autovacuum=off")
	s := &replicated{t: t, dir: t.TempDir(), standby: pair.Standby.DSN("postgres")}
	_, err := datadir.Secret(s.dir) // for receipts
	require.NoError(t, err)
	for range 2 {
		dsn := pair.Primary.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
		s.dsns = append(s.dsns, dsn)
		s.replicas = append(s.replicas, strings.Replace(dsn, pair.Primary.Addr(), pair.Standby.Addr(), 1))
	}
	return s
}

// spread divides the slots, items and text ids between the databases.
func (s *replicated) spread() {
	t := s.t
	home, err := shard.Even(2)
	require.NoError(t, err)
	mover := new(slots.Mover)
	for n, dsn := range s.dsns {
		db, err := postgres.Open(t.Context(), postgres.Config{DSN: dsn, MaxConns: 4, Writers: 1, StatementTimeout: time.Minute})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		_, err = db.PlaceSlots(t.Context(), store.Placing{Map: store.SlotMap{Version: 1, Home: home, Cluster: n}})
		require.NoError(t, err)
		mover.Databases = append(mover.Databases, db)
		if n == 0 {
			mover.First = db
		}
	}
	_, err = mover.Spread(t.Context(), true)
	require.NoError(t, err)
}

func (s *replicated) configure(replicas ...string) {
	s.write("likectl.yaml", fmt.Sprintf("data: %q\nids: {users: text, items: text}\n%s\n", s.dir, s.config(replicas)))
}

func (s *replicated) write(name, text string) string {
	path := filepath.Join(s.dir, name)
	require.NoError(s.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// run runs a command, and returns its standard error.
func (s *replicated) run(out io.Writer, cmd *cobra.Command, args ...string) (string, error) {
	var errOut bytes.Buffer
	cmd.SetArgs(append(args, "-c", filepath.Join(s.dir, "likectl.yaml")))
	cmd.SetOut(out)
	cmd.SetErr(&errOut)
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	err := cmd.ExecuteContext(s.t.Context())
	return errOut.String(), err
}

func (s *replicated) must(cmd *cobra.Command, args ...string) string {
	s.t.Helper()
	var out bytes.Buffer
	_, err := s.run(&out, cmd, args...)
	require.NoError(s.t, err)
	return out.String()
}

func (s *replicated) connect(dsn string) *pgx.Conn {
	conn, err := pgx.Connect(s.t.Context(), dsn)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func (s *replicated) exec(conn *pgx.Conn, sql string) {
	s.t.Helper()
	_, err := conn.Exec(s.t.Context(), sql)
	require.NoError(s.t, err)
}

func (s *replicated) await(conn *pgx.Conn, condition string) {
	s.t.Helper()
	require.Eventually(s.t, func() (yes bool) {
		return conn.QueryRow(s.t.Context(), "select "+condition).Scan(&yes) == nil && yes
	}, time.Minute, 10*time.Millisecond, condition)
}

// catchUp waits until the standby has replayed everything.
func (s *replicated) catchUp(primary, standby *pgx.Conn) {
	s.t.Helper()
	var end string
	require.NoError(s.t, primary.QueryRow(s.t.Context(), "select pg_current_wal_lsn()::text").Scan(&end))
	s.await(standby, "pg_last_wal_replay_lsn() >= '"+end+"'")
}

// awaitPolling returns when a command has ended, or has made more transactions on the standby than its work needs.
func (s *replicated) awaitPolling(standby *pgx.Conn, ended *atomic.Bool) {
	const lastCommit = "select max(query_start)::text from pg_stat_activity where datname = current_database() and query = 'commit'"
	seen := map[string]bool{}
	require.Eventually(s.t, func() bool {
		var at string
		if standby.QueryRow(s.t.Context(), lastCommit).Scan(&at) == nil {
			seen[at] = true
		}
		return ended.Load() || len(seen) >= 20
	}, time.Minute, 10*time.Millisecond)
}

func unzip(t *testing.T, file []byte) string {
	zip, err := zstd.NewReader(nil)
	require.NoError(t, err)
	defer zip.Close()
	text, err := zip.DecodeAll(file, nil)
	require.NoError(t, err)
	return string(text)
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestReadingAReplica(t *testing.T) {
	s := newReplicated(t)
	s.config = func(replicas []string) string {
		return fmt.Sprintf("postgres: {dsn: %q, replica_dsn: %q}", s.dsns[0], replicas[0])
	}
	s.check()
}

func TestReadingTheReplicasOfSeveralDatabases(t *testing.T) {
	longtest.Only(t, "commands")
	s := newReplicated(t)
	s.spread()
	const form = `tier: 3
redis: {addrs: [%q]}
kafka: {addrs: [%q], topic: replicated, replication: 1, min_isr: 1}
postgres: {clusters: [{dsn: %q, replica_dsn: %q, slots: "0-127"}, {dsn: %q, replica_dsn: %q, slots: "128-255"}]}`
	cache, broker := containers.SharedRedis(t).Addr(), containers.SharedKafka(t).Addr()
	s.config = func(replicas []string) string {
		return fmt.Sprintf(form, cache, broker, s.dsns[0], replicas[0], s.dsns[1], replicas[1])
	}
	s.check()
}

func (s *replicated) check() {
	t := s.t
	s.configure(s.replicas...)
	primary := s.connect(s.dsns[0])
	s.catchUp(primary, s.connect(s.standby)) // until the databases exist there
	standby := s.connect(s.replicas[0])
	lines := "user_id,item_type,item_id,action,liked_at\n"
	for n := range 20 {
		for _, user := range []string{"alice", "robert", "caroline"} {
			lines += fmt.Sprintf("%s,post,item-%d,like,2024-05-06T07:08:09Z\n", user, n)
		}
	}
	s.must(transfer.NewImportCmd(), s.write("likes.csv", lines+"alice,post,item-3,unlike,2025-01-01T00:00:00Z\n"))

	// afterErasure runs a command while the replica still has a user whose erasure has its receipt.
	afterErasure := func(user string, cmd *cobra.Command, args ...string) []byte {
		s.catchUp(primary, standby)
		s.exec(standby, "select pg_wal_replay_pause()")
		s.await(standby, "pg_get_wal_replay_pause_state() = 'paused'")
		s.must(users.NewEraseCmd(), "--user", user)
		var running errgroup.Group
		var out bytes.Buffer
		var errOut string
		var ended atomic.Bool
		running.Go(func() (err error) {
			defer ended.Store(true)
			errOut, err = s.run(&out, cmd, append(args, "--replica")...)
			return err
		})
		s.awaitPolling(standby, &ended)
		s.exec(standby, "select pg_wal_replay_resume()")
		require.NoError(t, running.Wait())
		require.Contains(t, errOut, "from the replica ")
		return out.Bytes()
	}

	exported := string(afterErasure("robert", transfer.NewExportCmd()))
	require.Equal(t, s.must(transfer.NewExportCmd()), exported)
	require.Equal(t, 1+19+20, strings.Count(exported, "\n"))
	s.await(standby, "sum(idx_tup_fetch) > 0 from pg_stat_user_tables where relname like 'edges%'")

	saved := unzip(t, afterErasure("caroline", transfer.NewBackupCmd(), "-"))
	require.Contains(t, saved, "alice")
	require.NotContains(t, saved, "caroline")
	rows := func(file string) []string { // without the header and the checksum
		lines := strings.Split(file, "\n")
		return lines[1 : len(lines)-2]
	}
	require.Equal(t, rows(unzip(t, []byte(s.must(transfer.NewBackupCmd(), "-")))), rows(saved))
	require.Contains(t, s.must(transfer.NewBackupCmd(), filepath.Join(s.dir, "file"), "--replica", "--output", "json"), `"replica":"the replica `)

	// The primary removes rows that the snapshot needs, while the backup waits for its output.
	s.exec(primary, "insert into follows select u, 1 from generate_series(2, 100000) u")
	conflict := sync.OnceFunc(func() {
		s.exec(primary, "delete from follows")
		s.await(primary, "count(backend_xmin) = 1 from pg_stat_activity where datname = current_database()") // a snapshot would keep the rows
		s.exec(primary, "vacuum (truncate off) follows")
		s.catchUp(primary, standby)
	})
	_, err := s.run(writerFunc(func(p []byte) (int, error) { conflict(); return len(p), nil }), transfer.NewBackupCmd(), "-", "--replica")
	require.ErrorContains(t, err, "conflict with recovery; on the replica, raise max_standby_streaming_delay")

	for want, replicas := range map[string][]string{
		"database 0 has no replica_dsn":    {"", s.replicas[1]},
		"is not a standby":                 s.dsns,
		"is a standby of another database": {s.replicas[1], s.replicas[0]},
	} {
		s.configure(replicas...)
		_, err := s.run(io.Discard, transfer.NewBackupCmd(), "-", "--replica")
		require.ErrorContains(t, err, want)
		require.Equal(t, cli.Usage, cli.CodeOf(err))
	}
}
