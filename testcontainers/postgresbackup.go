package containers

import (
	"context"
	"testing"
)

// BaseBackup is a copy of a server's files, kept in its container.
type BaseBackup struct {
	of  *Postgres
	dir string
}

// BackUp takes a base backup of a server of [StartPostgres].
func (p *Postgres) BackUp(tb testing.TB) BaseBackup {
	tb.Helper()
	b := BaseBackup{of: p}
	call(tb, "take a base backup", func(ctx context.Context) (err error) {
		b.dir, err = p.Exec(ctx, "bash", "-ec", `d=$(mktemp -d); pg_basebackup -U postgres -D "$d" -c fast --no-sync; chown -R postgres "$d"; printf %s "$d"`)
		return err
	})
	return b
}

// Restore kills the server and starts it on the backup. There is no WAL archive, so it stays on its timeline.
func (b BaseBackup) Restore(tb testing.TB) {
	tb.Helper()
	call(tb, "choose the backup", func(ctx context.Context) error {
		_, err := b.of.Exec(ctx, "bash", "-ec", `echo "data_directory = '$0'" >>"$PGDATA/postgresql.conf"`, b.dir)
		return err
	})
	b.of.Kill(tb)
	b.of.Start(tb)
}

// FailOver kills the server, and promotes the backup at its address: a standby that has missed all later commits.
func (b BaseBackup) FailOver(tb testing.TB) {
	tb.Helper()
	call(tb, "make the backup a standby", func(ctx context.Context) error {
		_, err := b.of.Exec(ctx, "install", "-o", "postgres", "/dev/null", b.dir+"/standby.signal")
		return err
	})
	b.Restore(tb)
	b.of.exec(tb, "SELECT pg_promote(true, 60)")
}
