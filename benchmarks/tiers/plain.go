package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/runner"
	"likectl/benchmarks/workload"
	"likectl/pkg/retry"
)

// plain is the report's name for the baseline without likectl. The baseline reads a feed with one prepared SQL query
// on ordinary application tables. It has two advantages over likectl: it uses no HTTP, and its ids are integers.
const plain = "plain"

const (
	plainSchemaSQL = `
create table items (item_id bigint primary key, owner_id bigint, visibility text,
	likes int default 0, saves int default 0, heart int default 0, laugh int default 0);
create table reactions (user_id bigint, item_id bigint, kind smallint, primary key (user_id, item_id, kind));
create table blocks (blocker_id bigint, blocked_id bigint, primary key (blocker_id, blocked_id));
create index on blocks (blocked_id, blocker_id);
create table follows (follower_id bigint, followee_id bigint, primary key (follower_id, followee_id))`

	plainCountsSQL = `
update items i set (likes, saves, heart, laugh) = (a, b, c, d) from (
	select item_id, count(*) filter (where kind = 0), count(*) filter (where kind = 1), count(*) filter (where kind = 2), count(*) filter (where kind = 3)
	from reactions group by 1) r(id, a, b, c, d) where item_id = id`

	plainFeedSQL = `
select item_id, likes, saves, heart, laugh, array(select kind from reactions r where user_id = :user and r.item_id = i.item_id)
from items i where item_id in (%s) and (owner_id = :user or
	(visibility = 'public' or visibility = 'followers' and exists (select from follows where follower_id = :user and followee_id = owner_id))
	and owner_id not in (select blocker_id from blocks where blocked_id = :user union all select blocked_id from blocks where blocker_id = :user));
`
)

func (l *lab) openPlain(ctx context.Context) (*baseline.Postgres, error) {
	of, statements := l.sitePopulation(), []string{plainSchemaSQL}
	for _, kind := range workload.CatalogKinds {
		rows, err := json.Marshal(slices.Collect(of.Catalog(kind, workload.Naming{}, "post")))
		if err != nil {
			return nil, err
		}
		statements = append(statements, fmt.Sprintf("insert into %s select * from json_populate_recordset(null::%[1]s, '%s')", kind, rows))
	}
	var rows []string
	for r := range firstReactions(of) {
		rows = append(rows, fmt.Sprintf("(%d,%d,%d)", r.user, r.item, r.counter))
	}
	pg, err := baseline.OpenPostgres(ctx)
	if err != nil {
		return nil, err
	}
	statements = append(statements, "insert into reactions values "+strings.Join(rows, ","), plainCountsSQL, "vacuum analyze")
	if err := pg.Do(ctx, "postgres", statements...); err != nil {
		return nil, errors.Join(err, pg.Close()) //nolint:contextcheck // Close uses its own timeout
	}
	return pg, nil
}

func (l *lab) plainFeed(ctx context.Context, d time.Duration) (runner.Sample, error) {
	pg, err := use(ctx, l, plain, l.openPlain)
	if err = cmp.Or(err, retry.Sleep(ctx, refreshAfterUse)); err != nil {
		return runner.Sample{}, err
	}
	of, items := l.sitePopulation(), make([]string, workload.FeedSize)
	script := fmt.Sprintf("\\set user random(1, %d)\n", of.Users)
	for i := range items {
		items[i] = fmt.Sprint(":i", i)
		script += fmt.Sprintf("\\set i%d case when random(0, 1) = 0 then random(1, %d) else random(%d, %d) end\n", i, runner.Popular, runner.Popular+1, of.Items)
	}
	return byProcess(pg.RunScript(ctx, "postgres", script+fmt.Sprintf(plainFeedSQL, strings.Join(items, ", ")), 8, d))
}
