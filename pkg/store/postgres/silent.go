package postgres

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// This file limits the delays caused by a dead host, which drops packets instead of refusing connections. By default,
// such a host slows the driver in two ways, even long after a failover. Each abandoned connection occupies the pool
// for 15 s while the driver tries to cancel its statement (see asyncClose in pgconn). Also, each new connection tries
// the dead host first.

// cancelTimeout is the timeout for sending a cancel request. If the request fails, statement_timeout ends the statement.
const cancelTimeout = 500 * time.Millisecond

// hangUpKey is the CustomData key of the function that closes a connection's sockets.
const hangUpKey = "likectl hang up"

// allowHangUp prepares the configuration of one connection for [hangUp].
func allowHangUp(ctx context.Context, c *pgx.ConnConfig) {
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	dial := c.DialFunc
	c.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) { // also used for cancel requests
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		socket, err := dial(ctx, network, addr)
		if err == nil {
			context.AfterFunc(life, func() { _ = socket.Close() })
		}
		return socket, err
	}
	c.AfterConnect = func(_ context.Context, conn *pgconn.PgConn) error {
		conn.CustomData()[hangUpKey] = end
		return nil
	}
}

// withholdCancels keeps the driver from sending cancel requests to a pooler. PgBouncer 1.18 crashes if their sender exits
// before the reply. The context is that of the connection attempt: while it lasts, a dial may be for another host.
func withholdCancels(attempt context.Context, c *pgx.ConnConfig) {
	var opened atomic.Pointer[link]
	dial, after := c.DialFunc, c.AfterConnect
	c.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if l := opened.Load(); l == nil && attempt.Err() != nil || l != nil && l.local != "" {
			return nil, net.ErrClosed
		}
		return dial(ctx, network, addr)
	}
	c.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		l, _ := conn.CustomData()[linkKey].(*link)
		opened.Store(l)
		return after(ctx, conn)
	}
}

// hangUp runs when the pool discards a connection. If the connection is broken, the driver may still be trying to
// cancel its statement. hangUp waits briefly for that, and then closes the sockets so that the driver gives up.
func hangUp(conn *pgx.Conn) {
	end, ok := conn.PgConn().CustomData()[hangUpKey].(context.CancelFunc)
	if !ok || !conn.IsClosed() {
		return
	}
	select {
	case <-conn.PgConn().CleanupDone():
	case <-time.After(cancelTimeout):
		end()
	}
}

// hostRotation decides which of the DSN's hosts is dialled first.
type hostRotation struct{ rotations atomic.Int64 }

// order sets the host order for one connection. If the first host times out and
// a later one responds, future connections start with the next host.
func (r *hostRotation) order(c *pgx.ConnConfig) {
	n := hosts(c)
	if n == 1 {
		return
	}

	rotations := r.rotations.Load()
	began := time.Now()
	validate := c.ValidateConnect
	c.ValidateConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		if time.Since(began) >= c.ConnectTimeout {
			r.rotations.CompareAndSwap(rotations, rotations+1)
		}
		return validate(ctx, conn)
	}
	first := addresses(c)[rotations%int64(n)]
	all := append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
	at := slices.IndexFunc(all, func(f *pgconn.FallbackConfig) bool { return address(f.Host, f.Port) == first })
	all = slices.Concat(all[at:], all[:at])
	c.Host, c.Port, c.TLSConfig, c.Fallbacks = all[0].Host, all[0].Port, all[0].TLSConfig, all[1:]
}
