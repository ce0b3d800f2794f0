package oldstore

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
)

// ItemType is the type of all items: the first that a store has.
const ItemType likes.ItemType = 1

const countSQL = `
insert into counters (counter, item_type, item_id, count, version)
select counter, item_type, item_id, count(*), 1 from edges group by 1, 2, 3`

// age is that of a store of any size. A smaller one, or one database of several, thus has the same share of recent likes.
const age = 926 * 24 * time.Hour

// Times gives the likes of a store distinct times, which span two and a half years and end about now.
type Times struct {
	first    time.Time
	interval time.Duration
}

// NewTimes returns the times for the given number of likes.
func NewTimes(likes int) Times {
	interval := (age / time.Duration(max(likes, 1))).Truncate(time.Millisecond)
	return Times{time.Now().Truncate(time.Hour).Add(-time.Duration(likes) * interval), interval}
}

// Of returns the time of the like with an index.
func (t Times) Of(i int) time.Time { return t.first.Add(time.Duration(i) * t.interval) }

// Fill stores likes in the given order, with their counts, in a database of tiers 1 to 3 that has none yet. With text ids, the
// caller first replaces the numbers by their keys.
func Fill(ctx context.Context, conn *pgx.Conn, all []Like) error {
	times := NewTimes(len(all))
	columns := []string{"counter", "item_type", "item_id", "user_id", "clock", "liked_at", "liked", "was"}
	rows := pgx.CopyFromSlice(len(all), func(i int) ([]any, error) {
		at := times.Of(i)
		return []any{int16(likes.Likes), int16(ItemType), all[i].Item, all[i].User, int64(likes.ClockAt(at, 1)), at, true, false}, nil
	})
	if err := Copy(ctx, conn, "edges", columns, rows); err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, countSQL); err != nil {
		return fmt.Errorf("count the likes: %w", err)
	}
	_, err := conn.Exec(ctx, "vacuum analyze")
	return err
}

// indexesSQL returns the statements that drop the indexes of the table $1, and those that build them again.
const indexesSQL = `
select string_agg(coalesce('alter table ' || $1::text || ' drop constraint ' || conname, 'drop index ' || indexrelid::regclass), ';'),
	string_agg(coalesce('alter table ' || $1::text || ' add ' || pg_get_constraintdef(c.oid), pg_get_indexdef(indexrelid)), ';')
from pg_index left join pg_constraint c on conindid = indexrelid where indrelid = $1::text::regclass`

// Copy adds rows to a table, and builds its indexes afterwards. Inserting into them at random would take many times as long.
func Copy(ctx context.Context, conn *pgx.Conn, table string, columns []string, rows pgx.CopyFromSource) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		var drop, build string
		if err := tx.QueryRow(ctx, indexesSQL, table).Scan(&drop, &build); err != nil {
			return fmt.Errorf("list the indexes of %s: %w", table, err)
		}
		if _, err := tx.Exec(ctx, drop); err != nil {
			return fmt.Errorf("drop the indexes of %s: %w", table, err)
		}
		if _, err := tx.CopyFrom(ctx, pgx.Identifier{table}, columns, rows); err != nil {
			return fmt.Errorf("fill %s: %w", table, err)
		}
		_, err := tx.Exec(ctx, build)
		return err
	})
}
