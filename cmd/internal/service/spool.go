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

func (t *Tier) openSpool(ctx context.Context) error {
	if t.Stores.Spool = t.LocalSpool(); t.Stores.Spool != nil {
		return nil
	}
	s, err := spool.Open(ctx, spool.PathIn(t.Config.Data), spool.Config{
		MaxEntries: t.Config.Spool.MaxEntries, MaxBytes: int64(t.Config.Spool.MaxBytes), Log: t.log,
	})
	if locked := (*datadir.LockedError)(nil); errors.As(err, &locked) {
		return usageerr.Errorf("the spool in the data folder %s is another instance's: %w; from tier 2 on each instance needs a data folder "+
			"of its own, with a copy of the secret or LIKECTL_SECRET: --data DIR", t.Config.Data, err)
	}
	if err != nil {
		return fmt.Errorf("open the spool: %w", err)
	}
	t.local.opened.Push("spool", s.Close)
	t.local.spool.Store(s)
	t.Stores.Spool = s
	return nil
}

// Spooled returns the number of operations in the data folder's spool, even if a higher tier has left them.
func (t *Tier) Spooled(ctx context.Context) (int64, error) {
	if t.Spool != nil {
		return int64(t.Spool.Len()), nil
	}
	return backlogs.InSpool(context.WithoutCancel(ctx), t.Config.Data) // a slow shutdown has used up its time
}

// LocalSpool returns this process's spool, which an earlier tier may have opened, or nil.
func (t *Tier) LocalSpool() *spool.Spool { return t.local.spool.Load() }
