package app

import (
	"context"
	"sync/atomic"
	"time"

	"likectl/migrate"
	"likectl/pkg/retry"
)

// watchSpools exports the number of unknown spools, since an instance that has left cannot be scraped. It polls, so
// that a scrape never waits for the database.
func (s *Server) watchSpools(ctx context.Context) {
	const every = 10 * time.Second
	var count atomic.Int64
	s.metrics.Gauge("likectl_unknown_spools", "Instances that went silent without reporting an empty spool.", func() float64 { return float64(count.Load()) })
	s.opened.Go(ctx, "unknown spools", func(ctx context.Context) {
		for wait := time.Duration(0); retry.Sleep(ctx, wait) == nil; wait = every {
			if unknown, err := migrate.UnknownSpools(ctx, s.tier().Registry()); err == nil {
				count.Store(int64(len(unknown)))
			}
		}
	})
}
