package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
)

// ErrOtherSecret means that the instances on this database use a different secret.
var ErrOtherSecret = errors.New("the instances on this database have another secret")

// secondSecretNote has the fingerprint of the last started instance's second secret. During a rotation, either is good.
const secondSecretNote = "second secret"

// ClaimSecret stores the fingerprint of the secret that all instances share. If only other fingerprints are stored and
// replace is false, it returns [ErrOtherSecret]. Instances with different secrets would reject each other's tokens.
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
	if err != nil {
		return s.writeErr("claim the secret", err)
	}

	if recorded != fingerprint {
		recorded, err = s.Tables().Note(ctx, secondSecretNote)
	}
	if err == nil && recorded != fingerprint {
		return ErrOtherSecret
	}
	return err
}

// RegisterSecrets is [Store.ClaimSecret] for an instance that starts, whose second secret may be "". One of its two
// fingerprints must be stored, unless replace is true. They then replace the stored ones.
func (s *Store) RegisterSecrets(ctx context.Context, first, second string, replace bool) error {
	err := s.ClaimSecret(ctx, first, replace)
	if errors.Is(err, ErrOtherSecret) && second != "" {
		err = s.ClaimSecret(ctx, second, false)
	}
	if err != nil {
		return err
	}

	noted, err := s.Tables().Note(ctx, secondSecretNote)
	if err != nil || noted+second == "" {
		return err
	}
	if err := s.ClaimSecret(ctx, first, true); err != nil {
		return err
	}
	return s.Tables().SetNote(ctx, secondSecretNote, second)
}
