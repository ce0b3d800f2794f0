package server

import (
	"context"
	"errors"
	"syscall"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/store/datadir"
)

// announceToCommands leaves the addresses in the data folder. If another server has announced itself there, this one
// follows when that one stops. A read-only folder is no reason not to serve.
func (s *Server) announceToCommands(ctx context.Context) {
	const tryEvery = 100 * time.Millisecond
	own := datadir.Server{
		API: s.Addr(), Admin: s.AdminAddr(), Issuer: s.cfg.Auth.Issuer, Audience: s.cfg.Auth.Audience, Region: s.assembly().Config.Region,
	}
	file, err := datadir.Announce(ctx, s.cfg.Data, own)
	s.opened.Go(ctx, "addresses in the data folder", func(ctx context.Context) {
		for errors.Is(err, syscall.EWOULDBLOCK) && retry.Sleep(ctx, tryEvery) == nil {
			file, err = datadir.Announce(ctx, s.cfg.Data, own)
		}
		if err != nil {
			s.log.Debug("commands need --admin to reach this server", "error", err)
			return
		}
		<-ctx.Done()
		_ = file.Close() // it only releases the lock
	})
}
