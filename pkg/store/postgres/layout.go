package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

var _ tables.LayoutStore = tableStore{}

// elsewhereCode is the SQLSTATE that the SQL function likectl_holds raises if an item or text id belongs to another
// database.
const elsewhereCode = "LK004"

const (
	layoutSQL = "select catalog_version, catalog_home, catalog_spread, catalog_move, catalog_source from likectl_slots where id"
	// setLayoutSQL stores the layout, in which catalog_home assigns items to databases. If that assignment changes,
	// this database's journal no longer reports changes to the items that moved away. The statement then adds a
	// journal row that invalidates all cached rows.
	setLayoutSQL = `
with outdated as (insert into likectl_journal (buckets) select '{-1}' from likectl_slots where catalog_home is distinct from $2::bytea)
update likectl_slots set (catalog_version, catalog_home, catalog_spread, catalog_move, catalog_source) =
	($1::bigint, $2::bytea, $3::bool, $4::bigint, $5::smallint)`

	// pauseWritesSQL blocks writes to items and text ids, which take the same lock in shared mode (in the SQL
	// function likectl_keeps). The timeout releases the lock if the process that holds it hangs.
	pauseWritesSQL = "set local idle_in_transaction_session_timeout = '3s'; select pg_advisory_xact_lock(hashtextextended('likectl_catalog', 0))"
)

// RequireLayout makes the store reject an item or text id unless the stored [tables.Layout] assigns it to this
// database. Call it for every database except the first. Without this check, a database that was replaced by an empty
// one would report private items as unknown, and they would be treated as public.
func (s *Store) RequireLayout() { s.divided.Store(true) }

func readLayout(ctx context.Context, tx pgx.Tx, lock string) (l tables.Layout, err error) {
	var home []byte
	_, err = noRow(tx.QueryRow(ctx, layoutSQL+lock).Scan(&l.Version, &home, &l.Spread, &l.Move, &l.Source))
	copy(l.Home[:], home)
	return l, err
}

func (r tableReader) Layout(ctx context.Context) (l tables.Layout, err error) {
	err = r.read(ctx, "read the layout of items", func(tx pgx.Tx) (err error) { l, err = readLayout(ctx, tx, ""); return err })
	return l, err
}

func (ts tableStore) otherLayout(has, want int64) error {
	return &refusedError{likes.Errorf(likes.ErrFenced, "%s has version %d of the layout of items instead of %d; nothing is lost; repeat the command", ts.s.place, has, want)}
}

func (ts tableStore) SetLayout(ctx context.Context, was int64, l tables.Layout) error {
	return ts.withLockRetries(ctx, fmt.Sprintf("store version %d of the layout of items", l.Version), func(tx pgx.Tx) error {
		switch has, err := readLayout(ctx, tx, " for update"); {
		case err != nil || has == l:
			return err
		case has.Version != was:
			return ts.otherLayout(has.Version, was)
		}
		if _, err := tx.Exec(ctx, eraseLockSQL+"; "+pauseWritesSQL); err != nil {
			return err
		}
		const erasingSQL = "select cluster = $1::smallint and exists (select from erasures where finished_at is null) from likectl_slots"
		var erasing bool
		if err := tx.QueryRow(ctx, erasingSQL, l.Source).Scan(&erasing); err != nil {
			return err
		}
		if erasing && l.HandingOver() {
			return &refusedError{likes.Errorf(likes.ErrNotYet, "an erasure or merge of a user is not finished; let it end, or run `likectl erase resume`")}
		}
		var home []byte
		if l.Divided() {
			home = l.Home[:]
		}
		_, err := tx.Exec(ctx, setLayoutSQL, l.Version, home, l.Spread, l.Move, l.Source)
		return err
	})
}

func (ts tableStore) WriteAt(ctx context.Context, version int64, batches ...tables.Batch) error {
	return ts.s.transact(ctx, "write moved rows", func(tx pgx.Tx) error {
		if has, err := readLayout(ctx, tx, " for share"); err != nil {
			return err
		} else if has.Version != version {
			return ts.otherLayout(has.Version, version)
		}
		return ts.writeBatches(ctx, tx, batches)
	})
}

func (ts tableStore) PauseWrites(ctx context.Context) (resume func() error, err error) {
	const what = "pause the writes of items and text ids"
	_, end, err := ts.s.hold(ctx, pauseWritesSQL)
	if err != nil {
		return nil, ts.s.readErr(what, err)
	}
	return func() error {
		if err := end(); err != nil {
			return ts.s.readErr(what, err)
		}
		return nil
	}, nil
}

// queueOwnerCheck adds a statement that fails unless the database owns the rows, and keeps them there until the commit.
func (ts tableStore) queueOwnerCheck(all *pgx.Batch, b tables.Batch) {
	rows := slices.Concat(b.Put, b.Delete)
	all.Queue("select likectl_keeps($1::smallint[], $2::bigint[], $3::bool)",
		arrayOf(rows, func(r *tables.Row) int64 { return int64(tables.SlotItem(b.Table, *r).Type) }),
		arrayOf(rows, func(r *tables.Row) int64 { return int64(tables.SlotItem(b.Table, *r).ID) }), ts.s.divided.Load())
}
