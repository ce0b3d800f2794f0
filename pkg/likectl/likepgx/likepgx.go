// Package likepgx gives [inprocess.Open] a program's own Postgres pool.
package likepgx

import (
	"context"
	"errors"
	"log/slog"

	"github.com/jackc/pgx/v5/pgxpool"

	"likectl/pkg/access/auth"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/config/defaults"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/internal/backend"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
)

// Migrate creates or updates likectl's tables in a schema, such as "likectl", as `likectl schema up` does. Several
// processes may call it at once.
func Migrate(ctx context.Context, pool *pgxpool.Pool, schema string) error {
	return postgres.SchemaUpOn(ctx, pool, schema)
}

// Pool names the tables that [Migrate] has made. The secret is 32 random bytes, or nil for those in LIKECTL_SECRET. It
// signs tokens and receipts, and must be the same in all processes.
//
// likectl holds a connection only for a transaction, and its settings end with that transaction. It never closes the pool.
func Pool(pool *pgxpool.Pool, schema string, secret []byte) inprocess.Database {
	return func(ctx context.Context, _ *lifecycle.Stack, log *slog.Logger) (b backend.Backend, err error) {
		secret := secret
		if len(secret) == 0 {
			if secret, err = auth.SecretFromEnv(); err != nil {
				return b, err
			}
		}
		if len(secret) != datadir.SecretSize {
			return b, likes.Errorf(likes.ErrInvalid, "the secret has %d bytes, want %d; pass nil, and set LIKECTL_SECRET to the output of `openssl rand -hex 32`",
				len(secret), datadir.SecretSize)
		}
		db, err := postgres.OpenOn(ctx, pool, schema, postgres.Config{
			StatementTimeout: defaults.StatementTimeout, Writer: "1", SchemaUp: "likepgx.Migrate", Logger: log,
		})
		if err != nil {
			return b, err
		}
		if err := db.ClaimSecret(ctx, datadir.Fingerprint(secret), false); errors.Is(err, postgres.ErrOtherSecret) {
			return b, likes.Errorf(likes.ErrInvalid, "%w; nothing was changed; pass that one, or replace it with `likectl serve --adopt-secret`", err)
		} else if err != nil {
			return b, err
		}
		return backend.Backend{Store: db, Engine: "postgres", Secret: secret, Registry: db, Schema: schema, Lanes: int(pool.Config().MaxConns) / 4}, nil
	}
}
