package derived

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/sqlstore/tables"
)

// Package recipetest fails for a table that package tables does not know, so this test sees all tables.
func TestEveryDerivedTableIsDeclared(t *testing.T) {
	// These are no copies: a database's identity, leases, the state of moves, and the edges and counts of tier 4.
	known := strings.Fields(`likectl_schema likectl_meta user_hash_key likectl_notes likectl_placements
		likectl_log likectl_members likectl_instances likectl_turns likectl_peers
		likectl_slots likectl_move likectl_migration likectl_followers registers edge_counts`)
	for _, c := range all {
		known = append(known, c.tables...)
		require.NotEqual(t, c.erase != nil, c.anonymous != "", "%s: erase users in it, or say why it has none", c.name)
	}
	require.ElementsMatch(t, known, append(tables.Local(), tables.Map(append(tables.Derived(), tables.TopDays), func(t *tables.Table) string { return t.Name })...))
}

// The linter keeps the Redis driver in one directory, so all keys are built there.
func TestEveryRedisPrefixIsDeclared(t *testing.T) {
	declared := []string{"clock"} // it only selects a node
	for _, c := range all {
		declared = append(declared, c.prefixes...)
	}
	prefix := regexp.MustCompile(`"([a-z]+:)["{%]|[pP]refix(?: ?\+ ?|\.\.\.\), )"([a-z]+:?)|'([a-z])', '(:)'`)
	files, _ := filepath.Glob("../../../pkg/store/redis/*.go")
	below, _ := filepath.Glob("../../../pkg/store/redis/*/*.go")
	var found []string
	for _, file := range slices.DeleteFunc(append(files, below...), func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range prefix.FindAllStringSubmatch(string(source), -1) {
			found = append(found, strings.Join(match[1:], ""))
			require.Contains(t, declared, found[len(found)-1], "declare this key of %s in copies.go", file)
		}
	}
	require.Subset(t, found, []string{"c:", "e:", "r:", "u:", "f:", "l:", "hll:", "beats"}, "the search misses keys")
}
