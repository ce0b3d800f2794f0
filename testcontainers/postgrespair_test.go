package containers_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

func TestPostgresPair_PromotionKeepsCommits(t *testing.T) {
	longtest.Only(t, "stores")
	p := containers.StartPostgresPair(t)
	conn := connect(t, p.Primary.DSN("postgres"))
	_, err := conn.Exec(t.Context(), "CREATE TABLE notes (i int)")
	require.NoError(t, err)
	const commits = 50
	for range commits {
		_, err := conn.Exec(t.Context(), "INSERT INTO notes VALUES (1)")
		require.NoError(t, err)
	}
	_, err = connect(t, p.Standby.DSN("postgres")).Exec(t.Context(), "INSERT INTO notes VALUES (1)")
	require.ErrorContains(t, err, "25006", "a standby is read-only")
	p.Primary.Kill(t)
	p.Promote(t)
	promoted := connect(t, p.Standby.DSN("postgres"))
	require.Equal(t, commits, count(t, promoted))
	_, err = promoted.Exec(t.Context(), "INSERT INTO notes VALUES (1)")
	require.NoError(t, err)
	p.Standby.Kill(t)
	p.Standby.Start(t)
	require.Equal(t, commits+1, count(t, connect(t, p.Standby.DSN("postgres"))))
}
