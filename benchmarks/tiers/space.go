package main

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// space measures what edges take in Postgres, with their indexes, beside the leanest table that
// has the same columns and serves the same two orders. Both were filled in the order in
// which the likes came.
func (l *lab) space(ctx context.Context, _ options) (string, error) {
	var s struct{ edges, bytes, leanest int64 }
	err := l.ask(ctx, 1, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, `
			create table leanest (item_id bigint not null, user_id bigint not null, clock bigint not null, liked_at timestamptz not null,
				counter smallint not null, item_type smallint not null, liked bool not null, was bool not null,
				primary key (counter, item_type, item_id, user_id));
			create index on leanest (user_id, counter, item_type, item_id);
			insert into leanest select item_id, user_id, clock, liked_at, counter, item_type, liked, was from edges order by clock`)
		if err != nil {
			return err
		}
		return conn.QueryRow(ctx, "select (select count(*) from edges), pg_total_relation_size('edges'), pg_total_relation_size('leanest')").
			Scan(&s.edges, &s.bytes, &s.leanest)
	})
	edges := float64(max(s.edges, 1))
	return fmt.Sprintf("\n## Space\n\nAt tier 1 %d edges take %.0f bytes each in Postgres with both indexes, after all these runs; the leanest table\n"+
		"with the same columns and orders takes %.0f: %.2f times.\n", s.edges, float64(s.bytes)/edges, float64(s.leanest)/edges, float64(s.bytes)/float64(max(s.leanest, 1))), err
}
