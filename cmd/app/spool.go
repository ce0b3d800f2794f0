package app

import (
	"context"
	"errors"
	"fmt"

	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/spool"
)

func (t *Tier) openSpool(ctx context.Context, cfg config.Config) error {
	if t.stores.Spool = t.local.spool; t.stores.Spool != nil {
		return nil
	}
	s, err := spool.Open(ctx, spool.PathIn(cfg.Data), spool.Config{
		MaxEntries: cfg.Spool.MaxEntries, MaxBytes: int64(cfg.Spool.MaxBytes), Log: t.log,
	})
	if locked := (*datadir.LockedError)(nil); errors.As(err, &locked) {
		return cli.Usagef("the spool in the data folder %s is another instance's: %w; from tier 2 on each instance needs a data folder "+
			"of its own, with a copy of the secret: --data DIR", cfg.Data, err)
	}
	if err != nil {
		return fmt.Errorf("open the spool: %w", err)
	}
	t.local.opened.Push("spool", s.Close)
	t.stores.Spool, t.local.spool = s, s
	return nil
}
