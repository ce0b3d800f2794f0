package service

import (
	"context"
	"fmt"
	"io"
	"strings"

	"likectl/migrate"
	"likectl/pkg/base/progress"
	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/postgres"
	"likectl/tiers"
)

// FillByTime fills Cassandra's table of likers by time, and shows the progress on out. It reports whether the table is
// complete, which it is not beside instances that may not keep it current.
func FillByTime(ctx context.Context, cfg config.Config, out io.Writer) (filled bool, err error) {
	c, err := cfg.CassandraStore()
	if err != nil {
		return false, err
	}

	settings := cfg.Postgres.Store(cfg.Postgres.DSN)
	settings.Passive, settings.AllowUnsafe = true, true
	db, err := postgres.Open(ctx, settings)
	if err != nil {
		return false, err
	}
	defer func() { _ = db.Close() }() // read-only, so a close error loses nothing

	// With other stripes, the fill would miss most likes.
	if _, err := tiers.CheckPlacement(ctx, cfg, db, db, true); err != nil {
		return false, err
	}

	err = postgres.WithIndexLock(ctx, cfg.Postgres.DSN.Reveal(), out, func() (err error) {
		if filled, err = cassandra.FilledByTime(ctx, c); err != nil || filled {
			return err
		}
		earlier, err := earlierInstances(ctx, db)
		if err != nil {
			return err
		}
		if len(earlier) > 0 {
			_, err := fmt.Fprintf(out, "the index of likers by time is not filled yet, because these instances run an earlier release: %s; "+
				"no like is at risk; upgrade them, remove any that is gone for good with `likectl migrate evict NAME --execute`, "+
				"and run this command again\n", strings.Join(earlier, ", "))
			return err
		}

		scan := new(forecast.Scan)
		bar := progress.Start(out, "likes indexed by time", func() (s progress.Sample) {
			s.Done, s.Total = scan.Rows()
			return s
		})
		defer bar.Stop()
		err = cassandra.FillByTime(ctx, c, scan)
		filled = err == nil
		return err
	})
	return filled, err
}

// earlierInstances names the instances that may write edges without the table of likers by time. That includes silent ones,
// for as long as they may return.
func earlierInstances(ctx context.Context, registry migrate.Registry) (names []string, err error) {
	members, err := migrate.MayReturn(ctx, registry)
	for _, m := range members {
		if !m.IndexesByTime && m.Silent < store.ForgetAfter {
			names = append(names, m.Name)
		}
	}
	return names, err
}
