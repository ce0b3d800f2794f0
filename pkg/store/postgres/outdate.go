package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

const raiseEpochSQL = "update likectl_meta set epoch = epoch + 1"

// OutdateCache raises the epoch, which ends everything that is cached of this database. Unlike [Store.RaiseEpoch], it
// leaves a note like a restart's, so the Bloom filters stay valid.
func (s *Store) OutdateCache(ctx context.Context) error {
	return s.write(ctx, "raise the epoch", func(*params) {}, func(ctx context.Context, _ *params) error {
		// Another connection may see the new epoch first, which Store.with would take for a failover.
		return s.withServer(ctx, func(on session) error {
			return pgx.BeginTxFunc(ctx, on, pgx.TxOptions{}, func(tx pgx.Tx) error { return raiseEpochWithNote(ctx, tx) })
		})
	})
}

func raiseEpochWithNote(ctx context.Context, tx pgx.Tx) error {
	if _, err := tx.Exec(ctx, pauseWindowsSQL); err != nil {
		return err
	}
	var stored record
	if err := tx.QueryRow(ctx, "select epoch, coalesce(history, 0) from likectl_meta for update").Scan(&stored.meta, &stored.history); err != nil {
		return err
	}
	var raises int
	if err := tx.QueryRow(ctx, raisesSQL, restartNoteName(stored.epoch())).Scan(&raises); err != nil {
		return err
	}
	raised := record{meta: stored.meta + 1, history: stored.history}
	withNote := fmt.Sprintf(noteRestartSQL, raiseEpochSQL, literal(restartNoteName(raised.epoch())), stored.epoch(), stored.meta, raises+1)
	_, err := tx.Exec(ctx, withNote)
	return err
}
