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
)

// FillByTime fills Cassandra's table of likers by time unless it is complete, and shows the progress on out. Beside
// instances that may not keep that table current, it only says so.
func FillByTime(ctx context.Context, cfg config.Config, out io.Writer) (made bool, err error) {
	c, err := cfg.CassandraStore()
	if err != nil {
		return false, err
	}

	err = postgres.WithIndexLock(ctx, cfg.Postgres.DSN.Reveal(), func() error {
		if filled, err := cassandra.FilledByTime(ctx, c); err != nil || filled {
			return err
		}
		earlier, err := earlierInstances(ctx, cfg)
		if err != nil {
			return err
		}
		if len(earlier) > 0 {
			_, err := fmt.Fprintf(out, "the index of likers by time is not filled yet, because these instances run an earlier release: %s; "+
				"no like is at risk; upgrade them, and run this command again\n", strings.Join(earlier, ", "))
			return err
		}

		scan := new(forecast.Scan)
		bar := progress.Start(out, "likes indexed by time", func() (s progress.Sample) {
			s.Done, s.Total = scan.Rows()
			return s
		})
		defer bar.Stop()
		err = cassandra.FillByTime(ctx, c, scan)
		made = err == nil
		return err
	})
	return made, err
}

// earlierInstances names the instances that may write edges without the table of likers by time. That includes silent ones,
// for as long as they may return.
func earlierInstances(ctx context.Context, cfg config.Config) (names []string, err error) {
	c := cfg.Postgres.Store(cfg.Postgres.DSN)
	c.Passive, c.AllowUnsafe = true, true
	db, err := postgres.Open(ctx, c)
	if err != nil {
		return nil, err
	}
	defer func() { _ = db.Close() }() // read-only, so a close error loses nothing

	members, err := migrate.MayReturn(ctx, db)
	for _, m := range members {
		if !m.IndexesByTime && m.Silent < store.ForgetAfter {
			names = append(names, m.Name)
		}
	}
	return names, err
}
