package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"likectl/pkg/config"
	"likectl/pkg/datadir"
)

// OpenExisting opens an existing store for a command. It neither creates a store nor registers item types, so that a
// forgotten -c changes nothing.
func OpenExisting(ctx context.Context, cfg config.Config) (*Tier, error) {
	if err := RequireStore(cfg); err != nil {
		return nil, err
	}
	return openSettled(ctx, cfg, false)
}

// ForImport opens the tier of a command that adds likes. With create, an embedded store may be new.
func ForImport(create bool) Opener {
	return func(ctx context.Context, cfg config.Config) (*Tier, error) { return openForImport(ctx, cfg, create) }
}

func openForImport(ctx context.Context, cfg config.Config, create bool) (*Tier, error) {
	if !create {
		if err := RequireStore(cfg); err != nil {
			return nil, err
		}
	}
	t, err := openSettled(ctx, cfg, true)
	if err != nil {
		return nil, err
	}
	err = t.editProfile(ctx, func(p *profile) {
		if p.IDs = cfg.IDs.Text(); p.Tier == 0 { // once a server has run, keep its counters
			p.Counters = t.cfg.Counters
		}
	})
	if err == nil && records(cfg) {
		err = t.newFeed().Record(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, t.Close(context.WithoutCancel(ctx)))
	}
	return t, nil
}

// RequireStore returns an error that says how to name a store if the one that
// was named is an embedded one that does not exist.
func RequireStore(cfg config.Config) error {
	if cfg.Postgres.DSN != "" {
		return nil
	}
	_, err := os.Stat(datadir.DatabaseIn(cfg.Data))
	if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	dir := cfg.Data
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	return fmt.Errorf("there are no likes in the data folder %s, and it was not touched; name the store with --data, -c FILE, --dsn or "+
		"LIKECTL_POSTGRES_DSN, or a running server with --admin URL; `likectl serve --data %s` makes a new one", dir, cfg.Data)
}
