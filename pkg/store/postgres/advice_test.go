package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/porttest"
)

func TestTheAdvisedGrantLetsTheSchemaBeCreated(t *testing.T) {
	t.Parallel()
	for n, path := range []string{"", "&search_path=missing", "&search_path=closed"} {
		admin, role := containers.SharedPostgres(t).Database(t), fmt.Sprint("ungranted", n)
		require.NoError(t, fleet.SQL(t, admin, "create role "+role+" login password 'likectl'; create schema closed; revoke create on schema public from public"))
		dsn := strings.Replace(admin, "//postgres:", "//"+role+":", 1) + path
		_, err := postgres.SchemaUp(t.Context(), dsn)
		require.ErrorContains(t, err, "`grant ", path)
		require.NoError(t, fleet.SQL(t, admin, strings.Split(err.Error(), "`")[1]))
		_, err = postgres.SchemaUp(t.Context(), dsn)
		require.NoError(t, err, path)
	}
}

func TestEachHostHasItsOwnCause(t *testing.T) {
	t.Parallel()
	stopped, running := porttest.MustAddr(t), containers.SharedPostgres(t).Addr()
	_, err := postgres.SchemaUp(t.Context(), fmt.Sprintf("postgres://postgres:likectl@%s,%s/absent", stopped, running))
	require.Error(t, err)
	require.Regexp(t, stopped+`[^;]*connection refused; `+running+`[^;]*"absent" does not exist`, err.Error())
	require.Equal(t, 1, strings.Count(err.Error(), "connection refused"))
}
