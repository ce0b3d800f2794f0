package postgres

import (
	"context"
	"crypto/rand"

	"github.com/jackc/pgx/v5"
)

// Advisory locks belong to one database of one server. The table's oid tells two schemas apart.
const tryRandomLockSQL = "select pg_try_advisory_xact_lock(hashtextextended($1::text, 'likectl_meta'::regclass::oid::bigint))"

// SameDatabase reports whether two stores have the same tables, whatever aliases and poolers lead there. A copy has the
// same contents, so it tests whether one store sees a lock of the other.
func (s *Store) SameDatabase(ctx context.Context, other *Store) (bool, error) {
	const what = "compare two databases"
	var free bool
	name := rand.Text()
	tryLock := func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, tryRandomLockSQL, name).Scan(&free)
	}
	err := s.transact(ctx, what, func(tx pgx.Tx) error {
		if err := tryLock(tx); err != nil {
			return err
		}
		return other.transact(ctx, what, tryLock)
	})
	return err == nil && !free, err
}
