package service

import (
	"context"
	"errors"
	"fmt"

	"likectl/cmd/internal/service/backlogs"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store/datadir"
)

func (a *Assembly) openSpool(ctx context.Context) error {
	if a.Stores.Spool = a.LocalSpool(); a.Stores.Spool != nil {
		return nil
	}
	s, err := spool.Open(ctx, spool.PathIn(a.Config.Data), spool.Config{
		MaxEntries: a.Config.Spool.MaxEntries, MaxBytes: int64(a.Config.Spool.MaxBytes), Log: a.log,
	})
	if locked := (*datadir.LockedError)(nil); errors.As(err, &locked) {
		return usageerr.Errorf("the spool in the data folder %s is another instance's: %w; from tier 2 on each instance needs a data folder "+
			"of its own, with a copy of the secret or LIKECTL_SECRET: --data DIR", a.Config.Data, err)
	}
	if err != nil {
		return fmt.Errorf("open the spool: %w", err)
	}
	a.local.opened.Push("spool", s.Close)
	a.local.spool.Store(s)
	a.Stores.Spool = s
	return nil
}

// Spooled returns the number of operations in the data folder's spool, even if a higher tier has left them.
func (a *Assembly) Spooled(ctx context.Context) (int64, error) {
	if a.Tier.Spool != nil {
		return int64(a.Tier.Spool.Len()), nil
	}
	return backlogs.InSpool(context.WithoutCancel(ctx), a.Config.Data) // a slow shutdown has used up its time
}

// LocalSpool returns this process's spool, which an earlier tier may have opened, or nil.
func (a *Assembly) LocalSpool() *spool.Spool { return a.local.spool.Load() }
