package service

import (
	"context"
	"errors"

	"likectl/cmd/internal/service/detach"
	"likectl/pkg/config"
)

// RenewIdentity gives the configured store a new identity. No server may be running on it. A store on Postgres also
// forgets its original's instances and files, and at tier 3 takes the configured topic if that is empty.
func RenewIdentity(ctx context.Context, cfg config.Config) error {
	asCopy := func(t *Tier) detach.Store {
		return detach.Store{Databases: &t.Databases, Postgres: t.Postgres, Registry: t.Registry(), Name: t.StoreName(), Log: t.log}
	}
	if cfg.Postgres.DSN != "" {
		return withDatabases(ctx, cfg, Options{anyTopic: true}, func(t *Tier) error { return asCopy(t).Detach(ctx) })
	}
	t, err := OpenTier(ctx, cfg, Options{anyWriter: true})
	if err != nil {
		return err
	}
	err = asCopy(t).Renew(ctx)
	if err == nil {
		err = t.ClaimFolder(ctx)
	}
	return errors.Join(err, t.Close(context.WithoutCancel(ctx)))
}

// withDatabases opens exactly the configured databases for one task. It follows no migration.
func withDatabases(ctx context.Context, cfg config.Config, o Options, do func(*Tier) error) error {
	if err := RequireStore(cfg); err != nil {
		return err
	}
	t := newTier(cfg, o)
	err := t.openDatabases(ctx)
	if err == nil {
		err = do(t)
	}
	return errors.Join(err, t.Close(context.WithoutCancel(ctx)))
}
