package baseline

// Scheme is a way to keep likes and counts in Postgres.
type Scheme struct {
	name string
	// schema makes the tables; "" for likectl's own.
	schema string
	// like is a pgbench script that likes :item as :user. handler holds the same statements with parameters: $1
	// is the user, $2 the item.
	like string
	// Edges and Counters are queries that select (item, n). n is the item's number of likes and its stored
	// count, respectively.
	Edges, Counters string
	// drifts is set for a scheme that is known to miscount.
	drifts bool
}

// The usual tables, with an id of their own for each like.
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

// TwoStatements is the usual first implementation: the edge and the counter, in two statements between begin and
// commit.
func TwoStatements() Scheme {
	return Scheme{
		name: "two statements", schema: usualTables,
		like:  "begin;\n" + insertLike + ";\n" + countOne + ";\ncommit;\n",
		Edges: edgesByItem, Counters: countersByItem,
	}
}

// OneStatement is the fastest plain SQL: one round trip, one implicit transaction, lean tables; the count changes only
// if the like is new.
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

// Triggers leaves the counting to the database.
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

// Recount recounts an item's likes after each like. It is slow on a popular item, and miscounts because concurrent
// transactions miss each other's likes.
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
