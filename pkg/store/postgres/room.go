package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sync/errgroup"
)

// This file keeps a pool from taking the connections that other instances, commands and applications need.

// poolerPatience is how long a pooler may take to serve a new client. One in session mode that is full never answers.
const poolerPatience = 2 * time.Second

// leaveRoom returns errServerBusy if the pool must not keep a new connection. The pool leaves as many free as it holds, and
// a fifth of the lowest limit. So that every instance can serve, it may always hold an eighth of that limit, up to [BasicConns].
func (p *pool) leaveRoom(ctx context.Context, conn *pgx.Conn, plain func() *pgx.ConnConfig) error {
	held := int64(p.open()) + 1
	if ctx.Value(inBackground{}) == nil || held <= unpacedConns {
		return nil
	}

	row, err := texts(ctx, conn.PgConn(), freeConnectionsSQL)
	if err != nil {
		return fmt.Errorf("count the server's connections: %w", err)
	}
	allowed := number(row[0])
	free := number(row[1])
	isBasic := held <= min(allowed/8, BasicConns)
	if !isBasic && free < max(held, allowed/5) {
		return errServerBusy
	}

	behindPooler, err := pooled(ctx, conn.PgConn())
	if err != nil || !behindPooler {
		return err
	}
	return probePooler(ctx, plain(), min(int(held), BasicConns))
}

// probePooler returns errServerBusy unless a pooler serves n further clients at once. It does not tell its limits.
func probePooler(ctx context.Context, config *pgx.ConnConfig, n int) error {
	attempt, cancel := context.WithTimeout(ctx, poolerPatience)
	defer cancel()
	allowHangUp(attempt, config)
	withholdCancels(attempt, config)

	probes := make([]*pgconn.PgConn, n)
	var group errgroup.Group
	for i := range probes {
		group.Go(func() (err error) {
			probes[i], err = pgconn.ConnectConfig(attempt, config.Config.Copy())
			if err != nil {
				return err
			}
			return probes[i].Ping(attempt)
		})
	}
	err := group.Wait()

	for _, probe := range probes {
		if probe != nil {
			_ = probe.Close(ctx) // it has done no work
		}
	}
	if isDenial(err) {
		return errServerBusy
	}
	return err
}
