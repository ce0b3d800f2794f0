package installation

import (
	"context"
	"errors"
	"fmt"

	"likectl/migrate/internal/backlogs"
	"likectl/migrate/internal/topics"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/usage"
)

// WarnUnapplied warns if a higher tier has left operations in the data folder that the start could not apply. The server still
// starts, because a lower tier is useful as a fallback and the operations can be applied later. It also warns of a lost topic.
func (t *Tier) WarnUnapplied(ctx context.Context) {
	topics.WarnLost(ctx, t.Config, t.shared, t.log)
	if !t.Config.Needs().Log && t.onSQLite() {
		topic, ends, endsErr := t.logEnds(ctx)
		n, err := t.backlogs.InLog(ctx, topic, ends)
		if err := errors.Join(endsErr, err); err != nil {
			t.log.Warn("cannot check whether the tier 3 log in the data folder has unapplied operations", "error", err)
		} else if n > 0 {
			t.log.Warn("acknowledged operations wait in the log of tier 3, and are missing at this tier; to apply them, stop and run `"+
				serveAt(3, t.Config)+"`, configured as it was, until likectl_log_lag_records stays at 0", "records", n)
		}
	}
	if !t.Config.Needs().Cache {
		if n, err := backlogs.InSpool(ctx, t.Config.Data); err != nil {
			t.log.Warn("cannot check whether the spool in the data folder has unapplied operations", "error", err)
		} else if n > 0 {
			t.log.Warn("acknowledged operations wait in the spool, and are missing at this tier; to apply them, stop and run `"+
				serveAt(2, t.Config)+"`, or the server that has left them, until likectl_spool_operations is 0", "operations", n)
		}
	}
}

// Spooled returns the number of operations in the data folder's spool, even if a higher tier has left them.
func (t *Tier) Spooled(ctx context.Context) (int64, error) {
	if t.Spool != nil {
		return int64(t.Spool.Len()), nil
	}
	return backlogs.InSpool(context.WithoutCancel(ctx), t.Config.Data) // a slow shutdown has used up its time
}

// serveAt returns the command that serves the same likes at another tier.
func serveAt(tier int, cfg config.Config) string {
	name := fmt.Sprintf("likectl serve --tier %d", tier)
	if cfg.Postgres.DSN != "" || cfg.File() != "" {
		name = sides.Command(name, cfg)
	}
	if cfg.Postgres.DSN == "" {
		name += " --embedded"
	}
	return name + " --data " + usage.Quoted(cfg.Data)
}
