package app

import (
	"context"
	"errors"
	"fmt"

	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/pkg/fromlog"
	"likectl/pkg/likes"
	"likectl/tiers"
)

// LogTier is a tier with its log, for commands that compare the two.
type LogTier struct {
	*Tier
	fromlog.Stores
}

// OpenWithLog opens the databases and the log for a command, and creates nothing. A tier without a log, or a
// mismatched topic, is a usage error.
func OpenWithLog(ctx context.Context, cfg config.Config) (t *LogTier, err error) {
	if !cfg.Needs().Log {
		return nil, cli.Usagef("tier %d has no log: each like is in its database when it is acknowledged; pass the configuration of a tier 3 service, as in "+
			"-c configs/tier3.yaml", cfg.Tier)
	}
	if err := RequireStore(cfg); err != nil {
		return nil, err
	}
	opened, err := openTier(ctx, cfg, tiers.Options{Log: Quiet()}, false) // with its backlog unapplied
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, opened.Close(context.WithoutCancel(ctx)))
		}
	}()
	log, err := opened.findLog(ctx, cfg)
	if err != nil {
		return nil, asUsage(err)
	}
	if opened.stores.Log == nil { // otherwise the backend's name already includes the log
		opened.Backend = fmt.Sprintf("%v, %s", log, opened.Backend)
	}
	t = &LogTier{Tier: opened, Stores: opened.Ledgers}
	t.Log = log
	if f := opened.stores.Follow; f != nil {
		version := f.Map().Version
		t.Moved = func() error {
			if f.Map().Version == version {
				return nil
			}
			return likes.Errorf(likes.ErrUnavailable, "slots moved to another database during this run, so missing rows may be there; nothing more is changed; run it again")
		}
	}
	return t, nil
}
