package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
)

const (
	replicaCheck   = "postgres replica"
	withoutReplica = "it cannot serve reads while the primary is down; no like is at risk"
)

// replica checks the database's replica, or says what an outage costs without one.
func (r *Report) replica(ctx context.Context, cfg config.Config) {
	key := "replica_dsn"
	if cfg.Needs().Regions {
		key = "postgres_replicas"
	}
	dsn := cfg.ReplicaDSNs()[0]
	if dsn == "" {
		r.ok(replicaCheck, "none in use", outageCost(cfg, key))
		return
	}
	replica, err := postgres.OpenReplica(ctx, cfg.Postgres.Store(dsn))
	if err != nil && !errors.Is(err, likes.ErrUnavailable) {
		r.bad(Warn, replicaCheck, "it cannot be opened as a copy of this database", withoutReplica,
			"point "+key+" at a streaming standby of this database, with fsync and full_page_writes on")
		return
	}
	if err != nil {
		r.bad(Warn, replicaCheck, err.Error(), withoutReplica, "check "+key+", the network, and that the standby runs")
		return
	}
	defer func() { _ = replica.Close() }()
	if err := follows(ctx, cfg, replica); err != nil {
		r.bad(Warn, replicaCheck, replica.String()+": "+err.Error(), withoutReplica,
			"point "+key+" at a streaming standby of this database; see pg_stat_wal_receiver there and pg_stat_replication on the primary")
		return
	}
	r.ok(replicaCheck, replica.String()+", follows the primary", "it answers reads, marked stale, while the primary is down")
}

func outageCost(cfg config.Config, key string) string {
	if !cfg.Needs().Cache {
		return "while the primary is down, all reads get 503; postgres.replica_dsn with postgres.replica_reads avoids that"
	}
	return "while the primary is down, feeds have only the public items that are cached; " + key + " avoids that"
}

// follows returns nil if the replica reaches the primary's current position within the lag that servers tolerate.
func follows(ctx context.Context, cfg config.Config, replica *postgres.Replica) error {
	lag, err := replica.Lag(ctx)
	if err != nil {
		return err
	}
	if lag.Promoted {
		return errors.New("it is not a standby, but a primary of its own")
	}

	primary, err := postgres.OpenReplica(ctx, cfg.Postgres.Store(cfg.Postgres.DSN)) // such a connection changes nothing
	if err != nil {
		return err
	}
	defer func() { _ = primary.Close() }()
	want, err := primary.Standing(ctx)
	if err != nil {
		return err
	}

	limit := min(max(cfg.Visibility.Cache, time.Second), inspectTimeout/3)
	deadline := time.Now().Add(limit)
	for {
		late := time.Now().After(deadline)
		got, err := replica.Standing(ctx)
		switch {
		case err != nil:
			return err
		case got.Database == want.Database && got.Place.Reached(want.Place):
			return nil
		case late && got.Database != want.Database:
			return errors.New("it is a standby of another database")
		case late:
			return fmt.Errorf("it is more than %v behind", limit)
		}
		if err := retry.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
}
