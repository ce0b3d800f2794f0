package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/logtest"
)

const (
	buildsSQL  = "select count(*) from pg_stat_activity where datname = current_database() and state = 'active' and query like 'create index%'"
	invalidSQL = "select count(*) from pg_index where not indisvalid"
)

// heldBuild is a store that lacks an index, and an old transaction for which the build has to wait.
type heldBuild struct {
	*service
	db, old *pgx.Conn
}

func connectTo(t *testing.T, dsn, statements string) *pgx.Conn {
	db, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close(context.Background()) })

	_, err = db.Exec(t.Context(), statements)
	require.NoError(t, err)
	return db
}

func holdBuild(t *testing.T) heldBuild {
	dsn := containers.SharedPostgres(t).Database(t)
	s, _ := onPostgres(t, "", dsn, "")
	s.writeFile("likes.csv", "user_id,item_type,item_id\n1,post,5\n")
	s.run("import", "likes.csv")

	db := connectTo(t, dsn, "drop index edges_by_fortnight")
	old := connectTo(t, dsn, "set application_name = dump; begin isolation level repeatable read; select 1")
	return heldBuild{s, db, old}
}

// schemaUp starts the command, and waits until it prints a text.
func (b heldBuild) schemaUp(text string) (*exec.Cmd, *logtest.Buffer) {
	out := new(logtest.Buffer)
	cmd := b.command("schema", "up")
	cmd.Stdout = out
	cmd.Stderr = out
	require.NoError(b.t, cmd.Start())

	b.awaitLog(out, text)
	return cmd, out
}

func (b heldBuild) awaitCount(query string, want int) {
	b.t.Helper()
	require.Eventually(b.t, func() bool {
		var n int
		return b.db.QueryRow(b.t.Context(), query).Scan(&n) == nil && n == want
	}, 20*time.Second, 20*time.Millisecond, query)
}

func (b heldBuild) release() { require.NoError(b.t, b.old.Close(b.t.Context())) }

func (b heldBuild) requireIndexed() {
	b.awaitCount(invalidSQL, 0)
	require.Contains(b.t, b.run("schema", "up"), "up to date")
}

func TestSchemaUp_NamesTheTransactionThatHoldsABuild(t *testing.T) {
	t.Parallel()
	b := holdBuild(t)
	cmd, out := b.schemaUp(fmt.Sprint("Postgres process ", b.old.PgConn().PID()))
	require.Contains(t, out.String(), "dump")

	b.release()
	require.NoError(t, cmd.Wait(), out)
	b.requireIndexed()
}

func TestSchemaUp_WaitsForAnotherBuild(t *testing.T) {
	t.Parallel()
	b := holdBuild(t)
	first, _ := b.schemaUp("")
	b.awaitCount(invalidSQL, 1)
	second, out := b.schemaUp("\n")
	require.Contains(t, out.String(), "waiting for another")

	b.release()
	require.NoError(t, first.Wait())
	require.NoError(t, second.Wait(), out)
	b.requireIndexed()
}

func TestSchemaUp_StopsItsBuildWhenInterrupted(t *testing.T) {
	t.Parallel()
	b := holdBuild(t)
	cmd, out := b.schemaUp("")
	b.awaitCount(invalidSQL, 1)

	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.EqualError(t, cmd.Wait(), "exit status 130", out)
	require.Contains(t, out.String(), "run the command again")
	b.awaitCount(buildsSQL, 0)

	b.release()
	b.run("schema", "up")
	b.requireIndexed()
}

// Postgres goes on with the build of a killed command.
func TestSchemaUp_CanBeRepeatedAfterAKill(t *testing.T) {
	t.Parallel()
	b := holdBuild(t)
	killed, _ := b.schemaUp("")
	b.awaitCount(invalidSQL, 1)
	require.NoError(t, killed.Process.Signal(os.Kill))
	require.Error(t, killed.Wait())

	repeat, out := b.schemaUp("waiting for another")
	b.release()
	require.NoError(t, repeat.Wait(), out)
	b.requireIndexed()
}
