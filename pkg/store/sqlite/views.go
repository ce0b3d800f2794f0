package sqlite

import (
	"context"
	"database/sql/driver"
	"fmt"

	"likectl/pkg/ids"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	profileNote = "(SELECT text FROM likectl_notes WHERE name = 'profile')"

	selectConfigured = `SELECT key, json_extract(value, '$.id'), json_extract(value, '$.kind'),
	coalesce(json_extract(value, '$.score'), json_extract(value, '$.group')), json_extract(value, '$.weight'), json_extract(value, '$.adds_to') FROM json_each(` + profileNote + `, '$.counters')`

	// likedAtText is null for the times that [likes.Member.Dated] rejects.
	likedAtText = `iif(e.liked_at BETWEEN 1577836800000001 AND 1577836800999999, NULL,
	strftime('%Y-%m-%dT%H:%M:%S', e.liked_at / 1000000 - (e.liked_at % 1000000 < 0), 'unixepoch') || printf('.%06dZ', (e.liked_at % 1000000 + 1000000) % 1000000))`

	createByName statement = "CREATE INDEX IF NOT EXISTS text_ids_by_name ON text_ids (name) WHERE name <> ''"

	// selectViewDependents searches the definitions for whole names, because SQLite records no dependencies.
	selectViewDependents statement = `WITH RECURSIVE readers (name, own) AS (
	VALUES ('likectl_counts', true), ('likectl_likes', true), ('likectl_items', true)
	UNION
	SELECT v.name, false FROM readers r JOIN sqlite_schema v ON v.type = 'view' AND v.name <> r.name
		AND lower(v.sql) || ' ' GLOB '*[^a-z0-9_]' || lower(r.name) || '[^a-z0-9_]*')
SELECT name FROM readers WHERE NOT own AND name NOT IN (SELECT name FROM readers WHERE own) ORDER BY name`
)

// SyncViews creates or updates the SQL views, and the index that they need.
func (s *Store) SyncViews(ctx context.Context, text ids.Text) error {
	refusal := tables.ViewRefusalSQL("EXISTS (SELECT 1 FROM likectl_notes WHERE name = '"+tables.Closed+"')",
		"json_extract("+profileNote+", '$.tier') > 2 OR EXISTS (SELECT 1 FROM likectl_placements)", "false")
	// A view cannot raise an error, but the error for a bad JSON path quotes the path.
	d := tables.ViewDialect{Parts: "parts", Usable: "(SELECT json_extract('1', coalesce(" + refusal + ", '$')))", LikedAt: likedAtText}
	// Without statistics or these hints, SQLite expects ten rows for each counter, and reads them all.
	d.OrderedJoin, d.Broad, d.Narrow = "cross join", "likelihood(%s, 0.5)", "likelihood(%s, 0.00001)"
	return s.write(ctx, "create the views", func(ctx context.Context, w *conn) error {
		err := w.exec(ctx, createNotes, 1)
		if err == nil && text.Any() {
			err = w.exec(ctx, createByName, 1)
		}
		for name, query := range map[string]string{"likectl_counts": d.Counts(text), "likectl_likes": d.Likes(text), "likectl_items": d.Items(text)} {
			if err == nil {
				err = w.replaceView(ctx, name, fmt.Sprintf("WITH parts AS MATERIALIZED (%s)%s", tables.ViewPartsSQL(selectConfigured), query))
			}
		}
		return err
	})
}

// ViewDependents names the application's views in this file that depend on the SQL views.
func (s *Store) ViewDependents(ctx context.Context) (names []string, err error) {
	err = s.read(ctx, "list what depends on the SQL views", func(c *conn) error {
		return c.query(ctx, selectViewDependents, 1, func(v []driver.Value) {
			name, _ := v[0].(string)
			names = append(names, name)
		})
	})
	return names, err
}

// replaceView writes nothing if the view has this query already.
func (c *conn) replaceView(ctx context.Context, name, query string) error {
	create, current := "CREATE VIEW "+name+" AS "+query, false
	c.bindText(create)
	if err := c.query(ctx, "SELECT 1 FROM sqlite_schema WHERE sql = ?", 1, func([]driver.Value) { current = true }); err != nil || current {
		return err
	}
	return c.exec(ctx, statementf("DROP VIEW IF EXISTS %s; %s", name, create), 1)
}
