package server

import (
	"context"
	"sync/atomic"
	"time"

	"likectl/migrate"
	"likectl/pkg/base/lifecycle"
)

// watchSpools exports the number of unknown spools, since an instance that has left cannot be scraped. It polls, so
// that a scrape never waits for the database.
func (s *Server) watchSpools(ctx context.Context) {
	const every = 10 * time.Second
	var count atomic.Int64
	s.metrics.Gauge("likectl_unknown_spools", "Instances that went silent without reporting an empty spool.", func() float64 { return float64(count.Load()) })
	poll := func(ctx context.Context) error {
		unknown, err := migrate.UnknownSpools(ctx, s.assembly().Migration.Registry)
		if err == nil {
			count.Store(int64(len(unknown)))
		}
		return err
	}
	job := lifecycle.Job{
		Name:    "unknown spools",
		Warning: "the instances cannot be listed; likectl_unknown_spools keeps its last value",
		Log:     s.log,
		Every:   every,
		AtOnce:  true,
	}
	s.opened.Go(ctx, job.Name, func(ctx context.Context) { job.Run(ctx, poll) })
}
