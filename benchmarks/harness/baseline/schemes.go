package baseline

// Scheme is one way to store and count likes in Postgres: a set of tables and the SQL that uses them.
type Scheme struct {
	name string
	// schema is the SQL that creates the tables. If it is empty, likectl's own schema is used.
	schema string
	// like is a pgbench script that stores one like, given the variables :item and :user.
	like string
	// Edges is a query for the actual number of likes of each item. Counters is a query for the stored count of each
	// item. Both return the columns (item, n).
	Edges, Counters string
	// drifts is set for a scheme that is known to miscount.
	drifts bool
}

// usualTables is a typical schema, in which each like has a surrogate key.
const usualTables = `
create table user_likes (
	id bigserial primary key, user_id bigint not null, item_id bigint not null, item_type smallint not null,
	created_at timestamptz default now(), unique (user_id, item_id, item_type));
create index idx_user_likes_item on user_likes (item_id, item_type);
create table counters (
	item_id bigint not null, item_type smallint not null, like_count bigint default 0,
	updated_at timestamptz default now(), primary key (item_id, item_type));`

// leanTables hold the same data without a surrogate key. Like usualTables and likectl's tables, they are indexed
// both by item and by user.
const leanTables = `
create table user_likes (
	item_id bigint not null, user_id bigint not null, created_at timestamptz default now(), item_type smallint not null,
	primary key (item_type, item_id, user_id));
create index user_likes_by_user on user_likes (user_id, item_type, item_id);
create table counters (
	item_id bigint not null, like_count bigint not null, item_type smallint not null,
	primary key (item_type, item_id)) with (fillfactor = 60);`

const (
	insertLike = `insert into user_likes (user_id, item_id, item_type) values (:user, :item, 1) on conflict do nothing`
	countOne   = `insert into counters (item_id, item_type, like_count) values (:item, 1, 1)
	on conflict (item_id, item_type) do update set like_count = counters.like_count + 1, updated_at = now()`
	edgesByItem    = `select item_id as item, count(*) as n from user_likes group by 1`
	countersByItem = `select item_id as item, like_count as n from counters`
)

// TwoStatements returns the typical naive scheme. In one transaction, one statement inserts the like and another
// increments the counter.
func TwoStatements() Scheme {
	return Scheme{
		name: "two statements", schema: usualTables,
		like:  "begin;\n" + insertLike + ";\n" + countOne + ";\ncommit;\n",
		Edges: edgesByItem, Counters: countersByItem,
	}
}

// OneStatement returns the fastest scheme in plain SQL. It needs one round trip and one implicit transaction, and its
// tables have no surrogate key. The count changes only if the like is new.
func OneStatement() Scheme {
	return Scheme{
		name: "one statement", schema: leanTables,
		like: `with added as (` + insertLike + ` returning item_id)
insert into counters (item_id, item_type, like_count) select item_id, 1, 1 from added
on conflict (item_type, item_id) do update set like_count = counters.like_count + 1;
`,
		Edges: edgesByItem, Counters: countersByItem,
	}
}

// Triggers returns a scheme in which an insert trigger increments the counter.
func Triggers() Scheme {
	return Scheme{
		name: "trigger", schema: leanTables + `
create function count_like() returns trigger language plpgsql as $$
begin
	insert into counters (item_id, item_type, like_count) values (new.item_id, new.item_type, 1)
	on conflict (item_type, item_id) do update set like_count = counters.like_count + 1;
	return null;
end $$;
create trigger count_likes after insert on user_likes for each row execute function count_like();`,
		like: insertLike + ";\n", Edges: edgesByItem, Counters: countersByItem,
	}
}

// Recount returns a scheme that runs count(*) for the item after every like. It is slow on a popular item. It also
// miscounts, because concurrent transactions do not see each other's rows.
func Recount() Scheme {
	return Scheme{
		name: "recount", schema: usualTables, drifts: true,
		like: "begin;\n" + insertLike + `;
insert into counters (item_id, item_type, like_count)
	select :item, 1, count(*) from user_likes where item_id = :item and item_type = 1
	on conflict (item_id, item_type) do update set like_count = excluded.like_count, updated_at = now();
commit;
`,
		Edges: edgesByItem, Counters: countersByItem,
	}
}

// Registers returns the scheme for likectl's own tables.
func Registers() Scheme {
	return Scheme{
		name:     "likectl",
		Edges:    `select item_id as item, count(*) as n from edges where liked group by 1`,
		Counters: `select item_id as item, count as n from counters`,
	}
}
