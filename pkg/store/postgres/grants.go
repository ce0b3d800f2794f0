package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/store/sqlstore/tables"
)

// likectl may share its schema with an application, so this file finds likectl's objects by their names.
const (
	namespaceSQL = "(select relnamespace from pg_class where oid = to_regclass('likectl_schema'))"

	// ownsSQL is true if this role has the rights of the tables' owner.
	ownsSQL = "(select pg_has_role(relowner, 'usage') from pg_class where oid = to_regclass('likectl_meta'))"

	// serverRolesSQL selects the roles that servers can run as. Every server needs to update likectl_meta.
	serverRolesSQL = `
select distinct a.grantee::regrole from pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a
where c.oid = to_regclass('likectl_meta') and a.privilege_type = 'UPDATE' and a.grantee <> 0`

	// granteeSQL names the role of the privilege a.
	granteeSQL = "case a.grantee when 0 then 'public' else a.grantee::regrole::text end"
)

func nameArray(names []string) string { return "'{" + strings.Join(names, ",") + "}'::name[]" }

// relationsSQL selects the oids of likectl's tables, partitions, views and sequences.
func relationsSQL() string {
	names := slices.DeleteFunc(tables.Local(), func(name string) bool { return !strings.HasPrefix(name, "likectl_") })
	names = append(names, "likectl_counts", "likectl_likes", "likectl_items", "likectl_set_generation")
	for _, t := range tables.Migrated() {
		names = append(names, t.Name)
	}
	for _, s := range steps() {
		names = append(names, s.tables...)
	}
	return `
with named as (select oid from pg_class where relnamespace = ` + namespaceSQL + ` and relname = any(` + nameArray(names) + `))
table named union all select inhrelid from pg_inherits where inhparent in (table named)
union all select objid from pg_depend where refclassid = 'pg_class'::regclass and refobjid in (table named)
	and classid = 'pg_class'::regclass and deptype = 'i' and (select relkind from pg_class where oid = objid) = 'S'`
}

// functionsSQL selects the rows of pg_proc for the functions that the migrations create.
func functionsSQL() string {
	var names []string
	for _, s := range steps() {
		names = append(names, s.functions...)
	}
	return "select *, prorettype = 'trigger'::regtype as fires from pg_proc where pronamespace = " + namespaceSQL + " and proname = any(" + nameArray(names) + ")"
}

// withGrants wraps statements that create relations. Default privileges would open those to roles that the operator has
// shut out of the others, so it takes such grants back. A view, which ignores visibility, keeps none. The roles of the
// servers get the new tables. The first tables of a store keep what the defaults give them, until [revokeOpenSQL].
func withGrants(create string) string {
	return fmt.Sprintf(`
select set_config('likectl.relations', array(%[1]s)::text, true);
%[2]s
;do $grants$
declare
	earlier oid[] := current_setting('likectl.relations');
	made    record;
	who     text;
begin
	for made in select oid::regclass as name, relkind, relacl, relowner from pg_class
		where oid = any(array(%[1]s)) and oid <> all(earlier) and earlier <> '{}'
	loop
		for who in select distinct %[3]s from aclexplode(made.relacl) a
			where a.grantee <> made.relowner and (made.relkind, a.grantee, a.privilege_type) <> ('S', 0, 'SELECT')
			and (made.relkind = 'v' or a.grantee not in (
				select grantee from pg_class, aclexplode(relacl) where oid = any(earlier) and relkind in ('r', 'p')))
		loop
			execute format('revoke all on %%s from %%s', made.name, who);
		end loop;
		for who in select * from (%[4]s) w where grantee <> made.relowner and made.relkind in ('r', 'p') loop
			execute format('grant select, insert, update, delete on %%s to %%s', made.name, who);
		end loop;
	end loop;
end $grants$`, relationsSQL(), create, granteeSQL, serverRolesSQL)
}

// unlessExists runs statements that create a table only if it is missing. Unlike CREATE TABLE IF NOT EXISTS, it then
// needs no right to create tables. It takes a lock first, because concurrent CREATE statements can fail.
func unlessExists(table, create string) string {
	return fmt.Sprintf(`
select pg_advisory_xact_lock(hashtextextended('likectl_feed', 0));
do $missing$ begin if to_regclass('%s') is null then execute $create$%s$create$; end if; end $missing$`, table, withGrants(create))
}

// revokeOpenSQL takes likectl's relations from PUBLIC and from the roles of Supabase's API, and its functions from the
// latter. Supabase gives those roles every new object, and anybody with a project's public key acts as one of them.
func revokeOpenSQL() string {
	const supabase = "(select oid from pg_roles where rolname in ('anon', 'authenticated', 'service_role'))"
	return `
do $$
declare
	o record;
begin
	for o in
		select c.oid::regclass::text as name, ` + granteeSQL + ` as who
		from pg_class c, lateral (select relacl union all select attacl from pg_attribute where attrelid = c.oid) x (acl), aclexplode(acl) a
		where c.oid = any(array(` + relationsSQL() + `)) and pg_has_role(relowner, 'usage') and a.grantee <> relowner
		and (a.grantee = 0 and (relkind, a.privilege_type) <> ('S', 'SELECT') or a.grantee in ` + supabase + `)
		union
		select 'function ' || f.oid::regprocedure, ` + granteeSQL + ` from (` + functionsSQL() + `) f, aclexplode(proacl) a
		where pg_has_role(proowner, 'usage') and a.grantee <> proowner and a.grantee in ` + supabase + `
	loop
		execute format('revoke all on %s from %s cascade', o.name, o.who);
		if (o.name, o.who) = (to_regclass('likectl_set_generation')::text, 'public') then
			grant select on sequence likectl_set_generation to public;
		end if;
	end loop;
end $$`
}

// grantFunctionsSQL closes the functions that run with their owner's rights to PUBLIC. It also lets the roles of the
// servers call all functions, for databases in which PUBLIC may call none.
func grantFunctionsSQL() string {
	return `
do $$
declare
	f   record;
	who regrole;
begin
	for f in select * from (` + functionsSQL() + `) p where pg_has_role(proowner, 'usage') loop
		if f.prosecdef and has_function_privilege('public', f.oid, 'execute') then
			execute format('revoke execute on function %s from public', f.oid::regprocedure);
		end if;
		for who in select * from (` + serverRolesSQL + `) w where not f.fires and not has_function_privilege(grantee::oid, f.oid, 'execute') loop
			execute format('grant execute on function %s to %s', f.oid::regprocedure, who);
		end loop;
	end loop;
end $$`
}

// keepingViewOptions wraps statements that replace the views, which resets options such as security_invoker.
func keepingViewOptions(replace string) string {
	return `
select set_config('likectl.view_options', coalesce(string_agg(format('alter view %s set (%s)', oid::regclass, array_to_string(reloptions, ', ')), ';'), 'select'), true)
from pg_class where oid in (to_regclass('likectl_counts'), to_regclass('likectl_likes'), to_regclass('likectl_items')) and reloptions is not null;
` + replace + `
;do $$ begin execute current_setting('likectl.view_options'); end $$`
}

// missingGrantSQL returns the statement that lets the role create likectl's tables, or no row if it may do so already.
const missingGrantSQL = `
select case
	when space is null then format('grant create on database %I to %I', current_database(), current_user)
	else format('grant usage, create on schema %s to %I', space, current_user) end
from to_regnamespace(coalesce(quote_ident(current_schema()), $1::text)) as space
where space is null or not has_schema_privilege(space, 'create')`

// withGrantAdvice adds the cure to a migration's refusal.
func withGrantAdvice(ctx context.Context, on session, refusal error) error {
	first, _, _ := strings.Cut(string(on.path), ",")
	var grant string
	err := pgx.BeginFunc(ctx, on, func(pgx.Tx) error {
		return on.QueryRow(ctx, missingGrantSQL, cmp.Or(first, "public")).Scan(&grant)
	})
	if err != nil {
		return fmt.Errorf("%w; use the role that owns likectl's tables", refusal)
	}
	return fmt.Errorf("%w; use the role that owns the schema, or have an administrator run `%s`", refusal, grant)
}
