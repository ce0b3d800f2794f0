package app

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"likectl/cmd/cli"
	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/spool"
	"likectl/pkg/store/kafka"
	kafkastandin "likectl/pkg/store/kafka/standin"
)

// warnUnapplied says what a higher tier has acknowledged and left in the data folder, where
// this one does not read it. That is no reason not to serve: it can be applied later, and a
// lower tier is what one falls back to.
func (t *Tier) warnUnapplied(ctx context.Context, cfg config.Config) {
	if !cfg.Needs().Log && cfg.Postgres.DSN == "" {
		if n, err := t.leftInLog(ctx, cfg); err != nil {
			t.log.Warn("cannot check whether the tier 3 log in the data folder has unapplied operations", "error", err)
		} else if n > 0 {
			t.log.Warn("acknowledged operations wait in the log of tier 3, and are missing at this tier; to apply them, stop and run `"+
				serveAt(3, cfg)+"`, configured as it was, until likectl_log_lag_records stays at 0", "records", n)
		}
	}
	if !cfg.Needs().Cache {
		if n, err := leftInSpool(ctx, cfg.Data); err != nil {
			t.log.Warn("cannot check whether the spool in the data folder has unapplied operations", "error", err)
		} else if n > 0 {
			t.log.Warn("acknowledged operations wait in the spool, and are missing at this tier; to apply them, stop and run `"+
				serveAt(2, cfg)+"`, or the server that has left them, until likectl_spool_operations is 0", "operations", n)
		}
	}
}

// serveAt returns the command that serves the same likes at another tier.
func serveAt(tier int, cfg config.Config) string {
	name := fmt.Sprintf("likectl serve --tier %d", tier)
	if cfg.Postgres.DSN != "" || cfg.File() != "" {
		name = command(name, cfg)
	}
	if cfg.Postgres.DSN == "" {
		name += " --embedded"
	}
	return name + " --data " + cli.Quoted(cfg.Data)
}

// leftInLog returns how many records of the data folder's log, if it has one, the embedded
// database has not applied.
func (t *Tier) leftInLog(ctx context.Context, cfg config.Config) (int64, error) {
	if r, err := migrate.Load(ctx, t.registry()); err != nil || r.Exists() {
		return 0, err // a migration drains the log, and may have it open
	}
	dir := filepath.Join(cfg.Data, logFolder)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	broker, err := kafkastandin.Start(ctx, dir)
	if err != nil {
		return 0, err
	}
	defer broker.Close()
	c := config.Default().Kafka.Store() // the stand-in takes no login
	c.Addrs, c.Topic = []string{broker.Addr()}, cfg.Kafka.Topic
	found, err := kafka.Inspect(ctx, c)
	if err != nil {
		return 0, err
	}
	if found.Missing {
		return 0, fmt.Errorf("%s has no topic %q: set kafka.topic as it was at tier 3", dir, c.Topic)
	}
	c.Partitions = found.Partitions
	log, err := kafka.Open(ctx, c)
	if err != nil {
		return 0, err
	}
	ends, err := log.Bounds(ctx)
	if err := errors.Join(err, log.Close()); err != nil {
		return 0, err
	}
	s := t.stores.Ledgers(c.Topic)
	return s.Left(ctx, ends)
}

// leftInSpool returns how many operations wait in a data folder's spool, if it has one.
func leftInSpool(ctx context.Context, data string) (int64, error) {
	status, err := spool.StatusIn(ctx, data)
	return int64(status.Entries), err
}
