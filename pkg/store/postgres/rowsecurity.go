package postgres

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
)

// Row-level security hides rows without an error, and likectl takes an item without a row to be public. Each new
// connection therefore checks the policies, and is refused unless they show its role every row.
//
// Where no table has row security for the role, the connection sets row_security = off. If a table gets it later,
// Postgres fails the statement, and the pool connects again. Otherwise every poll of the journal repeats the check.

// errRowsHidden is the cause of a refusal by checkRowSecurity.
var errRowsHidden = errors.New("row-level security hides rows")

// anyRowSecuritySQL spares most connections policiesSQL, which is slow to plan in a new session.
const anyRowSecuritySQL = "select (select oid from pg_class where relrowsecurity limit 1)"

// policiesSQL returns a query, or "" if no table has row security for this role. That query evaluates the policies, and
// selects the tables that may hide rows and the statements that open them. A condition on a column counts as false.
func policiesSQL() string {
	return `
select coalesce($q$select string_agg(name, ', '), string_agg(format('create policy %I on %s to %I using (true)', 'likectl_' || current_user, full_name, current_user), '; ')
	from (values $q$ || string_agg(format('(%L, %L, %s)', c.relname, format('%s.%I', c.relnamespace::regnamespace, c.relname), (
	select string_agg((
		select format('(%s) and %s', coalesce(string_agg(test, ' or ') filter (where polpermissive), 'false'),
			coalesce(string_agg(test, ' and ') filter (where not polpermissive), 'true'))
		from pg_policy, coalesce(case cmd when 'a' then polwithcheck end, polqual) as tree,
			format('(%s)', case when tree::text like '%{VAR %' then 'false' else pg_get_expr(tree, polrelid) end) as test
		where polrelid = c.oid and polcmd::text in (cmd, '*') and tree is not null
		and exists (select from unnest(polroles) r where case r when 0 then true else pg_has_role(r, 'usage') end)), ' and ')
	from (values ('r', 'select'), ('a', 'insert'), ('w', 'update'), ('d', 'delete')) k (cmd, privilege)
	where cmd = 'r' or has_table_privilege(c.oid, privilege))), ', ' order by c.relname) || ') t (name, full_name, shown) where shown is not true', '')
from pg_class c where oid = any(array(` + relationsSQL() + `)) and relrowsecurity and not relispartition and row_security_active(oid)`
}

// checkRowSecurity fails if policies may hide rows from the connection's role. It reports whether any policies apply.
func checkRowSecurity(ctx context.Context, conn *pgconn.PgConn, path searchPath) (applies bool, err error) {
	v, err := texts(ctx, conn, path.scope()+anyRowSecuritySQL)
	if err == nil && v[0] != "" {
		v, err = texts(ctx, conn, path.scope()+policiesSQL())
	}
	applies = err == nil && v[0] != ""
	if applies {
		v, err = texts(ctx, conn, path.scope()+v[0])
	}
	switch {
	case err != nil:
		return false, likes.Errorf(likes.ErrUnavailable, "check row-level security: %w", err)
	case v[0] != "":
		return true, fmt.Errorf("%w of %s from this role, which would lose likes or make private items public; nothing was changed; "+
			"exempt this role from restrictive policies, and as the tables' owner run: %s", errRowsHidden, v[0], v[1])
	}
	return applies, nil
}

// rowSecurityBegan reports whether a statement failed because of row_security = off. If so, it applied nothing.
func rowSecurityBegan(err error) bool {
	pgErr, ok := rolledBack(err)
	return ok && pgErr.Routine == "check_enable_rls"
}

// rowSecurity is a store's state of row-level security.
type rowSecurity struct {
	applies  atomic.Bool  // a connection has relied on policies
	refusals atomic.Int64 // rises whenever policies are found to hide rows
}

// check calls checkRowSecurity, and records the result.
func (r *rowSecurity) check(ctx context.Context, conn *pgconn.PgConn, path searchPath) (applies bool, err error) {
	if applies, err = checkRowSecurity(ctx, conn, path); errors.Is(err, errRowsHidden) {
		r.refusals.Add(1)
	} else if applies {
		r.applies.Store(true)
	}
	return applies, err
}

// rowSecurityColumn returns an extra select column that sets row_security.
func (l *link) rowSecurityColumn(local bool) string {
	return fmt.Sprintf(", set_config('row_security', '%t', %t)", l.policies, local)
}

// recheckPolicies closes all connections if the policies on which they rely have begun to hide rows.
func (s *Store) recheckPolicies(ctx context.Context, on session) error {
	if !s.rowSecurity.applies.Load() {
		return nil
	}
	_, err := s.rowSecurity.check(ctx, on.PgConn(), s.path)
	if errors.Is(err, errRowsHidden) {
		s.pool.driver.Reset()
	}
	return err
}
