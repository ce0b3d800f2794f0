package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// privilege is a privilege that a role has or lacks. Object is the text that follows ON in a GRANT.
type privilege struct {
	Role, Name, Object string
	Function           bool
}

// deniedSQL selects the privileges that this role lacks.
func deniedSQL() string {
	return `
select quote_ident(current_user), p || ' on ' || relname, format('%s.%I', relnamespace::regnamespace, relname), false
from pg_class, unnest('{select,insert,update,delete}'::text[]) as p
where oid = any(array(` + relationsSQL() + `)) and not has_table_privilege(oid, p) and case
	when relname in ('likectl_schema', 'likectl_set_generation') then p = 'select' else relkind in ('r', 'p') and not relispartition end
union all
select quote_ident(current_user), 'execute on ' || proname, format('%s.%I(%s)', pronamespace::regnamespace, proname, oidvectortypes(proargtypes)), true
from (` + functionsSQL() + `) f where not fires and not has_function_privilege(oid, 'execute')
and not (proname = 'likectl_journal_erase' and has_table_privilege('likectl_journal', 'update'))
order by 4, 3`
}

// othersSQL selects the privileges of roles other than the owner, this role and its groups. It leaves out a plain select
// on a view, which the manual advises, unless the role stands for anonymous visitors or gets new tables by default.
func othersSQL() string {
	return `
with objects as (
	select format('%s.%I', relnamespace::regnamespace, relname) as name, relkind::text as kind, relowner as owner, acl
	from pg_class c, lateral (select relacl union all select attacl from pg_attribute where attrelid = c.oid) x (acl)
	where oid = any(array(` + relationsSQL() + `))
	union all
	select format('%s.%I(%s)', pronamespace::regnamespace, proname, oidvectortypes(proargtypes)), 'function', proowner, coalesce(proacl, acldefault('f', proowner))
	from (` + functionsSQL() + `) f where prosecdef)
select distinct ` + granteeSQL + `, '', name, kind = 'function' from objects, aclexplode(acl) a
where case
	when a.grantee = 0 then (kind, a.privilege_type) <> ('S', 'SELECT')
	when a.grantee = owner or pg_get_userbyid(a.grantee) = current_user or pg_has_role(a.grantee, 'usage') and not pg_has_role(owner, 'usage') then false
	else (kind, a.privilege_type) <> ('v', 'SELECT') or pg_get_userbyid(a.grantee) ~ 'anon|authenticated'
		or a.grantee in (select grantee from pg_default_acl, aclexplode(defaclacl) where defaclobjtype = 'r') end
order by 1, 3`
}

func (i *Inspector) privileges(ctx context.Context, query string) ([]privilege, error) {
	rows, err := i.conn.Query(ctx, query)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[privilege])
}

// statementsFor joins the statements that change privileges. Each format takes a list of objects and a list of roles.
func statementsFor(all []privilege, onRelations, onFunctions string) string {
	statements := make([]string, 0, len(all))
	for _, format := range []string{onRelations, onFunctions} {
		objects, roles := map[string][]string{}, map[string][]string{}
		for _, p := range all {
			if p.Function == (format == onFunctions) {
				objects[p.Role] = append(objects[p.Role], p.Object)
			}
		}
		for _, role := range slices.Sorted(maps.Keys(objects)) {
			list := strings.Join(slices.Compact(objects[role]), ", ")
			roles[list] = append(roles[list], role)
		}
		for _, list := range slices.Sorted(maps.Keys(roles)) {
			statements = append(statements, fmt.Sprintf(format, list, strings.Join(roles[list], ", ")))
		}
	}
	return strings.Join(statements, "; ")
}

// grants inspects the privileges of all roles.
func (i *Inspector) grants(ctx context.Context, found *Inspection) error {
	denied, err := i.privileges(ctx, deniedSQL())
	if err != nil {
		return err
	}
	for _, p := range denied {
		found.Denied = append(found.Denied, p.Name)
	}
	others, err := i.privileges(ctx, othersSQL())
	if err != nil {
		return err
	}
	for _, p := range others {
		found.Grantees = append(found.Grantees, p.Role)
	}
	found.Grantees = slices.Compact(found.Grantees)
	found.Grant = statementsFor(denied, "grant select, insert, update, delete on %s to %s", "grant execute on function %s to %s")
	found.Revoke = statementsFor(others, "revoke all on %s from %s", "revoke all on function %s from %s")
	return i.conn.QueryRow(ctx, "select "+namespaceSQL+"::regnamespace::text").Scan(&found.Namespace)
}
