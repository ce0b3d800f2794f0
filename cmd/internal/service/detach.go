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
	asCopy := func(a *Assembly) detach.Store {
		return detach.Store{Databases: a.Databases, Postgres: a.Postgres, Registry: a.Migration.Registry, Name: a.StoreName(), Log: a.log}
	}
	if cfg.Postgres.DSN != "" {
		return withDatabases(ctx, cfg, Options{anyTopic: true}, func(a *Assembly) error { return asCopy(a).Detach(ctx) })
	}
	a, err := Assemble(ctx, cfg, Options{anyWriter: true})
	if err != nil {
		return err
	}
	err = asCopy(a).Renew(ctx)
	if err == nil {
		err = a.ClaimFolder(ctx)
	}
	return errors.Join(err, a.Close(context.WithoutCancel(ctx)))
}

// withDatabases opens exactly the configured databases for one task. It follows no migration.
func withDatabases(ctx context.Context, cfg config.Config, o Options, do func(*Assembly) error) error {
	if err := RequireStore(cfg); err != nil {
		return err
	}
	a := newAssembly(cfg, o, new(local))
	err := a.openDatabases(ctx)
	if err == nil {
		err = do(a)
	}
	return errors.Join(err, a.Close(context.WithoutCancel(ctx)))
}
