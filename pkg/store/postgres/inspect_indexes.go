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
	if err := i.unbuiltIndexes(ctx, found); err != nil {
		return err
	}
	return i.damagedIndexes(ctx, found)
}

// unbuiltIndexes finds the incomplete indexes among those that are built apart from the migrations.
func (i *Inspector) unbuiltIndexes(ctx context.Context, found *Inspection) error {
	for _, x := range append(slices.Clone(laterIndexes), namesByText) {
		query := indexedSQL(x)
		if x == namesByText {
			query += " or not " + textViewsSQL
		}
		var complete bool
		if err := i.conn.QueryRow(ctx, query).Scan(&complete); err != nil {
			return err
		}
		if !complete {
			found.Unbuilt = append(found.Unbuilt, x.table+x.suffix)
		}
	}
	return nil
}

// damagedIndexes finds the migrations' indexes that are missing or invalid, and the statements that repair them.
func (i *Inspector) damagedIndexes(ctx context.Context, found *Inspection) error {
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
			create, indexName, table, definition := m[1], m[2], m[3], m[4]
			switch valid, exists := existing[indexName]; {
			case valid, indexName == "edges_by_user": // see edgesByUser
			case exists:
				found.Damaged = append(found.Damaged, indexName+" is invalid")
				repairs = append(repairs, "reindex index concurrently "+found.Namespace+"."+indexName)
			default:
				found.Damaged = append(found.Damaged, indexName+" is missing")
				repairs = append(repairs, create+" concurrently "+indexName+" on "+found.Namespace+"."+table+definition)
			}
		}
	}
	slices.Sort(found.Damaged)
	found.Repair = strings.Join(repairs, "; ")
	return nil
}
