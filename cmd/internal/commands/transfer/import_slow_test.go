package transfer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/commands/setup"
	"likectl/pkg/jobs/importer"
	containers "likectl/testcontainers"
)

func TestImportIntoASlowPostgres(t *testing.T) {
	dsn := containers.SharedPostgres(t).Database(t)
	store := []string{"--dsn", dsn, "--data", t.TempDir()}
	up := setup.NewSchemaCmd()
	up.SetArgs(append([]string{"up"}, store...))
	up.SetOut(t.Output())
	require.NoError(t, up.ExecuteContext(t.Context()))
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(context.Background())) }()
	// A statement with more than 100 rows outlasts its timeout.
	_, err = conn.Exec(t.Context(), `
		create sequence timeouts;
		create function stall() returns trigger language plpgsql as $$ begin
			if (select count(*) from added) > 100 then perform nextval('timeouts'), pg_sleep(60); end if;
			return null;
		end $$;
		create trigger stall after insert on edges referencing new table as added execute function stall()`)
	require.NoError(t, err)
	t.Setenv("LIKECTL_POSTGRES_STATEMENT_TIMEOUT", "500ms")

	var text strings.Builder
	text.WriteString("user_id,item_type,item_id\n")
	for n := range 1000 {
		fmt.Fprintf(&text, "%d,post,%d\n", n+1, n%9+1)
	}
	_, _, _, err = executeImport(t.Context(), nil, append(store, write(t, "likes.csv", text.String()))...)
	require.NoError(t, err)
	var edges, counted int
	var timedOut bool
	const query = "select (select count(*) from edges), (select sum(count) from counters), is_called from timeouts"
	require.NoError(t, conn.QueryRow(t.Context(), query).Scan(&edges, &counted, &timedOut))
	require.Equal(t, []any{1000, 1000, true}, []any{edges, counted, timedOut})
}

func TestAFailedImportSaysHowFarItGot(t *testing.T) {
	sum := importer.Summary{Lines: 100_000, Changed: 37_903, Through: 1}
	err := explainImportError(importOptions{Path: "likes.csv"}, sum, "line 1", errors.New("gave up"))
	require.ErrorContains(t, err, "at least 37903 of the 100000 rows read have been imported")
	require.NotContains(t, err.Error(), "line 1")

	sum.Through = 20_512
	err = explainImportError(importOptions{Path: "likes.csv"}, sum, "line 20512", errors.New("gave up"))
	require.ErrorContains(t, err, "including everything up to line 20512;")
}
