package tables

import (
	"fmt"
	"regexp"
	"strconv"

	"likectl/pkg/store"
)

// This file decides whether a release can run on a schema that a later release has changed.
//
// A migration names the oldest schema version whose release still works after it, in a line such as
//
//	-- oldest compatible schema: 27
//
// The release that applies the migration records this number in likectl_notes. An earlier release, which lacks the
// file, reads it there. A migration without a record allows no earlier release. The SQL suits Postgres and SQLite.

var declaration = regexp.MustCompile(`(?m)^-- oldest compatible schema: (\d{1,9})\s*$`)

// DeclaredOldest returns the version that the text of a migration names, or 0.
func DeclaredOldest(text string) int64 {
	match := declaration.FindStringSubmatch(text)
	if match == nil {
		return 0
	}
	oldest, _ := strconv.ParseInt(match[1], 10, 64) // the pattern allows only digits
	return oldest
}

// RecordOldestSQL stores a migration's declaration.
func RecordOldestSQL(m store.Migration) string {
	return fmt.Sprintf("insert into likectl_notes values ('schema %d', '%d') on conflict (name) do update set text = excluded.text",
		m.Version, m.OldestCompatible)
}

// LaterMigrationsSQL selects the applied migrations after a version, for [ScanMigrations]. The column oldest has their declarations.
func LaterMigrationsSQL(known int64) string {
	return fmt.Sprintf(`
select version_id, tstamp, coalesce(cast(n.text as bigint), version_id) as oldest
from likectl_schema left join likectl_notes n on n.name = 'schema ' || version_id
where is_applied and version_id > %d order by version_id`, known)
}

// MigrationRows is the result of a query.
type MigrationRows interface {
	Next() bool
	Scan(into ...any) error
	Err() error
}

// ScanMigrations reads the result of [LaterMigrationsSQL].
func ScanMigrations(rows MigrationRows) (later []store.Migration, _ error) {
	for rows.Next() {
		m := store.Migration{Name: "from a newer likectl"}
		if err := rows.Scan(&m.Version, &m.AppliedAt, &m.OldestCompatible); err != nil {
			return nil, err
		}
		later = append(later, m)
	}
	return later, rows.Err()
}

// OldestSchema returns the oldest version that all the migrations allow.
func OldestSchema(later []store.Migration) (oldest int64) {
	for _, m := range later {
		oldest = max(oldest, m.OldestCompatible)
	}
	return oldest
}
