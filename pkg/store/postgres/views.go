package postgres

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// namesByText lets the views find a text id's key, which likectl itself computes. A hash index stays small with long ids.
var namesByText = index{table: "text_ids", suffix: "_by_name", columns: "using hash (name) where name <> ''"}

const (
	// viewPartsSQL creates the function through which the views read the profile. It runs with its owner's rights, so a
	// reader needs a grant only on the views.
	viewPartsSQL = `
create or replace function likectl_view_parts(text_users bool, text_items bool)
returns table (counter smallint, name text, weight int, own bool, alone bool)
language plpgsql stable parallel safe rows 4 security definer set jit = off set search_path = %s, pg_temp as $$
#variable_conflict use_column
declare
	profile jsonb;
	closed  bool;
	refusal text;
begin
	if to_regclass('likectl_notes') is not null then
		profile := (select text from likectl_notes where name = 'profile');
		closed := exists (select from likectl_notes where name = '` + tables.Closed + `');
	end if;
	refusal := %s;
	if refusal is not null then
		raise exception using errcode = 'object_not_in_prerequisite_state', message = refusal;
	end if;
	return query %s;
end $$;`

	configuredSQL = `select key, (value->>'id')::int, value->>'kind', coalesce(value->>'score', value->>'group'), (value->>'weight')::int, value->>'adds_to' from jsonb_each(profile->'counters')`

	// viewStateSQL selects the schema, the checksum of the views' definitions if all exist, and whether their ids are text.
	viewStateSQL = `
select (select relnamespace::regnamespace::text from pg_class where oid = 'edges'::regclass),
	coalesce((select obj_description(to_regprocedure('likectl_view_parts(bool, bool)'), 'pg_proc')
		where to_regclass('likectl_counts') is not null and to_regclass('likectl_likes') is not null and to_regclass('likectl_items') is not null), ''),
	coalesce(bool_or(atttypid = 'text'::regtype) filter (where attname in ('user_id', 'owner_id')), $1::bool),
	coalesce(bool_or(atttypid = 'text'::regtype) filter (where attname = 'item_id'), $2::bool)
from pg_attribute where attrelid in (to_regclass('likectl_likes'), to_regclass('likectl_counts'), to_regclass('likectl_items'))`

	// viewDependentsSQL lists the views and functions that read the views, directly or not. A view depends through its rule.
	viewDependentsSQL = `
with recursive readers (class, id, own) as (
	select 'pg_class'::regclass::oid, to_regclass(name)::oid, true from unnest(array['likectl_counts', 'likectl_likes', 'likectl_items']) name
	union
	select case when w.oid is null then d.classid else 'pg_class'::regclass::oid end, coalesce(w.ev_class, d.objid), false
	from readers r join pg_depend d on d.refclassid = r.class and d.refobjid = r.id and d.deptype = 'n'
	left join pg_rewrite w on d.classid = 'pg_rewrite'::regclass and w.oid = d.objid
	where w.ev_class is distinct from r.id)
select array(select distinct (pg_identify_object(class, id, 0)).identity from readers where not own order by 1)`
)

func viewsSQL(schema string, text ids.Text) string {
	parts := fmt.Sprintf("likectl_view_parts(%t, %t)", text.Users, text.Items)
	d := tables.ViewDialect{
		Parts: parts, OrderedJoin: "join", Broad: "%s", Narrow: "%s", Usable: "exists (select from " + parts + ")",
		LikedAt: "case when e.liked_at <= '2020-01-01 00:00:00Z' or e.liked_at >= '2020-01-01 00:00:01Z' then e.liked_at end", // see likes.Member.Dated
	}
	refusal := tables.ViewRefusalSQL("closed",
		`(profile->>'tier')::int > 2 or exists (select from likectl_placements) or exists (select from likectl_slots where cluster > 0 or btrim(home, '\x00') <> '')`,
		"not profile->'text_ids' @> jsonb_build_object('users', text_users, 'items', text_items)")
	return fmt.Sprintf(viewPartsSQL, schema, refusal, tables.ViewPartsSQL(configuredSQL)) +
		"create or replace view likectl_counts as" + d.Counts(text) + "; create or replace view likectl_likes as" + d.Likes(text) +
		"; create or replace view likectl_items as" + d.Items(text)
}

// syncViews creates or updates the views in the open transaction. Replacing a view keeps its grants and the views that
// depend on it, but cannot change a column's type. If retype is false, existing views therefore keep their types of ids.
func syncViews(ctx context.Context, tx transaction, text ids.Text, retype bool) (ids.Text, error) {
	if _, err := tx.Exec(ctx, "select pg_advisory_xact_lock(hashtextextended('likectl views', 0)); set local lock_timeout = '"+tableWait+"'"); err != nil {
		return text, err
	}

	var schema, stored, drop string
	had := text
	if err := tx.QueryRow(ctx, viewStateSQL, text.Users, text.Items).Scan(&schema, &stored, &had.Users, &had.Items); err != nil {
		return text, err
	}
	if !retype {
		text = had
	} else if text != had {
		drop = "drop view if exists likectl_counts, likectl_likes, likectl_items;"
	}

	// Keep views that are up to date, or that a later release has made.
	create := viewsSQL(schema, text)
	checksum := fmt.Sprint(crc32.ChecksumIEEE([]byte(create)))
	if checksum == stored {
		return text, nil
	}
	var newer bool
	if err := tx.QueryRow(ctx, "select max(version_id) > $1 from likectl_schema", schemaVersion).Scan(&newer); err != nil {
		return text, err
	}
	if newer && stored != "" && text == had {
		return text, nil // a later release's views may have more columns
	}

	var unused bool // a filled table must be indexed concurrently
	err := tx.QueryRow(ctx, "select pg_relation_size('text_ids') = 0").Scan(&unused)
	if unused && text.Any() {
		create += "; create index if not exists text_ids_by_name on text_ids " + namesByText.columns
	}
	if err == nil {
		// Postgres checks a reader's own right to call the function, which shows only the names and weights of counters.
		_, err = tx.Exec(ctx, createNotesSQL()+";"+keepingViewOptions(withGrants(drop+create))+
			"; grant execute on function likectl_view_parts to public; comment on function likectl_view_parts is '"+checksum+"'")
	}
	return text, err
}

// SyncViews creates or updates the SQL views. It only logs a failure, because a server's
// role may lack the rights, and the service does not need the views.
func (s *Store) SyncViews(ctx context.Context, text ids.Text) error {
	err := s.withLongTx(ctx, pgx.TxOptions{}, func(tx pgx.Tx) error {
		_, err := syncViews(ctx, tx, text, true)
		return err
	})
	if err != nil && ctx.Err() == nil {
		s.log.WarnContext(ctx, "the views likectl_counts, likectl_likes and likectl_items are missing or outdated; likes are not affected; "+
			"to use the views, run `likectl schema up` with this configuration and the role that owns the tables", "error", err)
	}
	return ctx.Err()
}

// ViewDependents names the application's objects that depend on the SQL views. Postgres does not know those of a function whose
// body is a string.
func (s *Store) ViewDependents(ctx context.Context) (names []string, err error) {
	err = s.withLongTx(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, viewDependentsSQL).Scan(&names)
	})
	if err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "list what depends on the SQL views: %w", err)
	}
	return names, nil
}

// CreateViews is like [Store.SyncViews], but uses text only if there are no views yet. It also builds their index
// without blocking writes, and reports whether that was missing.
func CreateViews(ctx context.Context, dsn string, text ids.Text, notes io.Writer) (indexed bool, err error) {
	err = withSchema(ctx, dsn, func(on session) error {
		err := pgx.BeginFunc(ctx, on, func(pgx.Tx) (err error) { text, err = syncViews(ctx, on, text, false); return err })
		if err != nil || !text.Any() {
			return err
		}
		return WithIndexLock(ctx, dsn, notes, func() (err error) { indexed, err = namesByText.build(ctx, on); return err })
	})
	return indexed, err
}
