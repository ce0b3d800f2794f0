package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
)

// ErrOtherSecret means that the instances on this database use a different secret.
var ErrOtherSecret = errors.New("the instances on this database have another secret")

// ClaimSecret stores the fingerprint of the secret that all instances share. If a different fingerprint is already
// stored and replace is false, it returns [ErrOtherSecret]. Instances with different secrets would reject each other's
// tokens.
func (s *Store) ClaimSecret(ctx context.Context, fingerprint string, replace bool) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	var recorded string
	err := s.pool.transact(ctx, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "update likectl_meta set secret = $1 where secret is null or $2", fingerprint, replace); err != nil {
			return err
		}
		return tx.QueryRow(ctx, "select secret from likectl_meta").Scan(&recorded)
	})
	switch {
	case err != nil:
		return s.writeErr("claim the secret", err)
	case recorded != fingerprint:
		return ErrOtherSecret
	default:
		return nil
	}
}
