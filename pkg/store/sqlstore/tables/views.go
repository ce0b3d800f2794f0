package tables

import (
	"fmt"

	"likectl/pkg/ids"
)

// This file has the SQL of likectl_counts, likectl_likes and likectl_items that both SQL stores share.
//
// A view's definition depends only on which ids are text, and that cannot change once a store has data. The views read
// all other settings from the store's profile, so they stay correct if a server may not replace them.

// itemTypeSQL is the API's spelling of an item type; see profile.RecordSpellings.
const itemTypeSQL = "cast(coalesce((select s.text from likectl_notes s where s.name = 'item type ' || t.name), t.name) as text)"

// ViewDialect holds the SQL in which the stores differ.
type ViewDialect struct {
	// Parts selects the rows of [ViewPartsSQL].
	Parts string
	// Usable is a condition that raises [ViewRefusalSQL], unless that is null.
	Usable string
	// LikedAt converts e.liked_at.
	LikedAt string
	// OrderedJoin is an inner join that should read its left side first.
	OrderedJoin string
	// Broad and Narrow are the formats of conditions that many and few rows meet.
	Broad, Narrow string
}

// ViewRefusalSQL returns an expression for the reason why the views cannot be used. Its arguments are conditions.
func ViewRefusalSQL(closed, aboveTier2, otherIDs string) string {
	return fmt.Sprintf(`case
	when %s then 'likectl has taken this database out of service; see likectl migrate status'
	when %s then 'the views of likectl work only at tiers 1 and 2; keep a count column with the change feed instead'
	when %s then 'the views of likectl were made for other types of ids; drop them, and run likectl schema up with the configuration of the service'
	end`, closed, aboveTier2, otherIDs)
}

// ViewPartsSQL returns a query for the stored counters that make up each count of the API: the counter itself and its starting
// totals, or the weighted counters of a group. configured selects the profile's counters.
func ViewPartsSQL(configured string) string {
	return `
with configured (name, id, kind, grp, weight, adds_to) as (` + configured + `),
rules as (select *, id + case when id < 5 then 0 when kind = 'tally' then 192 else 128 end as counter from configured),
built_in (counter, name) as (values (1, 'likes'), (2, 'views'), (3, 'shares'), (4, 'saves')),
named as (select * from built_in union all select counter, name from counter_types),
sums as (
	select counter, counter as target from named where counter not in (select counter from rules where adds_to is not null)
	union all
	select r.counter, t.counter from rules r join (select * from built_in union select counter, name from rules) t on t.name = r.adds_to),
terms as (
	select s.counter, n.name, 1 as weight, s.counter = s.target as own from sums s join named n on n.counter = s.target
	union all
	select s.counter, r.grp, r.weight, false from sums s join rules r on r.counter = s.target where r.weight <> 0)
select cast(counter as smallint) as counter, name, weight, own, count(*) over (partition by name) = 1 as alone from terms`
}

// Counts returns the query of likectl_counts. It has no GROUP BY, which would keep a join from using indexes. Instead,
// the first stored part of a count stands for the sum. The outer cast gives the column a type in SQLite.
func (d ViewDialect) Counts(text ids.Text) string {
	const stored = "(select o.count from counters o where o.counter = q.counter and o.item_type = c.item_type and o.item_id = c.item_id)"
	item, itemJoin := d.id(text.Items, "c.item_id", "i")
	return fmt.Sprintf(`
select `+itemTypeSQL+` as item_type, %[1]s as item_id, p.name as counter,
	cast(case when p.alone then p.weight * c.count else (select cast(sum(q.weight * %[3]s) as bigint) from %[4]s q where q.name = p.name) end as bigint) as count
from %[2]s
where %[5]s and (p.alone or not exists (select 1 from %[4]s q where q.name = p.name and q.counter < p.counter and %[3]s is not null))`,
		item, d.joinNames("counters", "c")+itemJoin, stored, d.Parts, d.Usable)
}

// Likes returns the query of likectl_likes.
func (d ViewDialect) Likes(text ids.Text) string {
	user, userJoin := d.id(text.Users, "e.user_id", "u")
	item, itemJoin := d.id(text.Items, "e.item_id", "i")
	return fmt.Sprintf(`
select %s as user_id, `+itemTypeSQL+` as item_type, %s as item_id, p.name as counter, %s as liked_at
from %s%s%s
where %s and p.own and e.liked`, user, item, d.LikedAt, d.joinNames("edges", "e"), userJoin, itemJoin, d.Usable)
}

// Items returns the query of likectl_items. An item's owner comes from an outer join, because an expression that turned
// 0 into null would keep a query from using the index of owners.
func (d ViewDialect) Items(text ids.Text) string {
	const sameItem = "%[1]s.item_type = c.item_type and %[1]s.item_id = c.item_id"
	item, itemJoin := d.id(text.Items, "c.item_id", "i")
	owner, ownerJoin := d.id(text.Users, "c.owner_id", "u")
	if !text.Users {
		owner, ownerJoin = "u.owner_id", " join items u on "+fmt.Sprintf(sameItem, "u")+" and u.owner_id > 0"
	} else {
		ownerJoin += " and c.owner_id > 0"
	}
	return fmt.Sprintf(`
select `+itemTypeSQL+` as item_type, %s as item_id, %s as owner_id, o.topic,
	cast(case c.level when 1 then 'public' when 2 then 'followers' else 'private' end as text) as visibility,
	cast(case c.state when 1 then 'live' when 2 then 'hidden' else 'deleted' end as text) as state, c.locked
from item_types t %s items c on `+d.Broad+`%s left%s left join item_topics o on %s
where %s`, item, owner, d.OrderedJoin, "c.item_type = t.type", itemJoin, ownerJoin, fmt.Sprintf(sameItem, "o"), d.Usable)
}

// joinNames joins the names of a table's counters and item types.
func (d ViewDialect) joinNames(table, alias string) string {
	return fmt.Sprintf("%s p cross join item_types t %s %s %s on "+d.Broad+" and "+d.Broad,
		d.Parts, d.OrderedJoin, table, alias, alias+".counter = p.counter", alias+".item_type = t.type")
}

// id returns the expression for an id, and the join that it needs. The index of text ids omits erased users.
func (d ViewDialect) id(text bool, key, alias string) (expression, join string) {
	if !text {
		return key, ""
	}
	return alias + ".name", fmt.Sprintf(" join text_ids %s on "+d.Narrow+" and %[1]s.name <> ''", alias, alias+".key_number = "+key)
}
