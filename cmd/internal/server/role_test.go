package server

import (
	"crypto/rand"
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestAServerRunsAsARoleThatOwnsNothing(t *testing.T) {
	t.Parallel()
	ctx, admin := t.Context(), containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	_, err := postgres.CreateViews(ctx, admin, ids.Text{Users: true, Items: true}, t.Output())
	require.NoError(t, err)
	owner, err := sql.Open("pgx", admin)
	require.NoError(t, err)
	defer func() { require.NoError(t, owner.Close()) }()
	db, role := ownSQL{owner, t}, "r"+strings.ToLower(rand.Text())
	db.exec(fmt.Sprintf(`create role %s login password 'likectl'; grant select, insert, update, delete on all tables in schema public to %[1]s;
		alter table items enable row level security; create policy whole on items to %[1]s using (true)`, role))

	s := serveText(t, "1", map[string]any{"postgres.dsn": strings.Replace(admin, "postgres:likectl", role+":likectl", 1), "erase.api": true})[0]
	backend := caller{t, s, "backend"}
	backend.write("PUT", "/v1/items", post("b", `"owner_id":"cy"`, `"visibility":"private"`))
	for _, user := range []string{"ann", "bob"} {
		caller{t, s, user}.write("POST", "/v1/like", post("a"))
	}
	caller{t, s, "ann"}.until("404 ", "POST", "/v1/like", post("b"))
	backend.until(`"signature"`, "DELETE", "/v1/users/ann", "")
	require.Equal(t, []string{"post a likes 1"}, db.rows("table likectl_counts"))
	require.Len(t, db.rows("select text from likectl_notes where name = 'profile'"), 1, "the server has recorded its settings")
}
