package tables_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/sqlstore/tables"
)

func TestDeclared(t *testing.T) {
	require.EqualValues(t, 27, tables.DeclaredOldest("-- +goose Up\r\n-- oldest compatible schema: 27\r\nselect 1;"))
	require.Zero(t, tables.DeclaredOldest("-- oldest compatible schema: 27 or so\n"))
}

func TestEveryNewMigrationDeclaresItsCompatibility(t *testing.T) {
	lastUndeclared := map[string]int{"postgres": 27, "sqlite": 15}
	for engine, last := range lastUndeclared {
		files, err := filepath.Glob("../../" + engine + "/migrations/*.sql")
		require.NoError(t, err)
		for i, file := range files[last:] {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			oldest := int(tables.DeclaredOldest(string(text)))
			require.GreaterOrEqual(t, oldest, last, "%s needs the line `-- oldest compatible schema: N`; see CONTRIBUTING.md", file)
			require.LessOrEqual(t, oldest, last+i+1, "%s refuses its own release", file)
		}
	}
}
