package postgres

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// createIndex matches a migration's index: its kind, name, table and definition.
var createIndex = regexp.MustCompile(`(?m)^(create (?:unique )?index) (\w+) on (\w+)([^;]*);`)

// textViewsSQL is true if the views have text ids.
const textViewsSQL = "exists (select from pg_attribute where attrelid = to_regclass('likectl_likes') and attname like '%_id' and atttypid = 'text'::regtype)"

// indexes finds the indexes that are missing or invalid.
func (i *Inspector) indexes(ctx context.Context, found *Inspection) error {
	for _, x := range append(slices.Clone(laterIndexes), edgesByTime, namesByText) {
		complete, query := false, indexedSQL(x)
		if x == namesByText {
			query += " or not " + textViewsSQL
		}
		if err := i.conn.QueryRow(ctx, query).Scan(&complete); err != nil {
			return err
		}
		if !complete {
			found.Unbuilt = append(found.Unbuilt, x.table+x.suffix)
		}
	}
	rows, err := i.conn.Query(ctx, "select relname::text, indisvalid from pg_index join pg_class c on c.oid = indexrelid where indrelid = any(array("+relationsSQL()+"))")
	if err != nil {
		return err
	}
	var name string
	var valid bool
	existing := map[string]bool{}
	if _, err := pgx.ForEachRow(rows, []any{&name, &valid}, func() error { existing[name] = valid; return nil }); err != nil {
		return err
	}
	var repairs []string
	for _, s := range steps() {
		for _, m := range createIndex.FindAllStringSubmatch(s.sql, -1) {
			switch valid, exists := existing[m[2]]; {
			case valid, m[2] == "edges_by_user": // see edgesByUser
			case exists:
				found.Damaged = append(found.Damaged, m[2]+" is invalid")
				repairs = append(repairs, "reindex index concurrently "+found.Namespace+"."+m[2])
			default:
				found.Damaged = append(found.Damaged, m[2]+" is missing")
				repairs = append(repairs, m[1]+" concurrently "+m[2]+" on "+found.Namespace+"."+m[3]+m[4])
			}
		}
	}
	slices.Sort(found.Damaged)
	found.Repair = strings.Join(repairs, "; ")
	return nil
}
