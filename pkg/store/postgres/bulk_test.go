package postgres_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/memory"
)

func TestBulk(t *testing.T) {
	storetest.RunBulk(t, newRaw(t, containers.SharedPostgres(t)), memory.New())
}

func TestBulkIsOneStatementAndIsRolledBackIfLate(t *testing.T) {
	r := newRaw(t, containers.SharedPostgres(t))
	// A sequence also counts the statements that are rolled back.
	_, err := r.conn.Exec(t.Context(), `create sequence statements;
		create function count_statement() returns trigger language plpgsql as $$ begin perform nextval('statements'); return null; end $$;
		create trigger counted before insert on follows execute function count_statement()`)
	require.NoError(t, err)
	follow := func(target likes.UserID) (statements int64) {
		b := store.CatalogBatch{Table: store.FollowsTable}
		for n := range likes.UserID(likes.MaxApply) {
			b.Rows = append(b.Rows, store.CatalogRow{User: n + 10, Target: target})
		}
		result, err := r.WriteCatalog(t.Context(), b)
		require.NoError(t, err)
		require.Equal(t, likes.MaxApply, result.Changed)
		require.NoError(t, r.conn.QueryRow(t.Context(), "select last_value from statements").Scan(&statements))
		return statements
	}
	require.EqualValues(t, 1, follow(1))
	postgres.SetServerClock(r.Store, time.Now().Add(-time.Hour))
	require.EqualValues(t, 3, follow(2), "the late attempt changed nothing and was repeated")
}
