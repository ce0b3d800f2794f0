package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// dialer opens connections and tracks them, so that it can close all connections to an address. Some managed services
// fail over by pointing the address at the new primary. Existing connections then stay on the old primary, which is now
// a replica, so they must be reopened.
type dialer struct {
	tls        func() *tls.Config // may be nil
	skipVerify bool
	timeout    time.Duration

	mu      sync.Mutex
	open    map[*socket]bool
	dropped map[string]time.Time // time of the last drop, by address
}

// socket is an open connection that is tracked by a dialer.
type socket struct {
	*net.TCPConn
	addr string
	of   *dialer
}

func (s *socket) Close() error {
	s.of.mu.Lock()
	delete(s.of.open, s)
	s.of.mu.Unlock()
	if err := s.TCPConn.Close(); !errors.Is(err, net.ErrClosed) { // drop may have closed it already
		return err
	}
	return nil
}

func (d *dialer) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	s := &socket{conn.(*net.TCPConn), addr, d} //nolint:forcetypeassert // dialing "tcp" always returns a *net.TCPConn
	d.mu.Lock()
	d.open[s] = true
	d.mu.Unlock()
	if d.tls == nil {
		return s, nil
	}
	config := d.tls()
	config.ServerName, _, _ = net.SplitHostPort(addr)
	config.InsecureSkipVerify = d.skipVerify
	secure := tls.Client(s, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = s.Close()
		if errors.As(err, new(*tls.CertificateVerificationError)) {
			err = fmt.Errorf("%w; name its authority in redis.ca_file, or set redis.tls_skip_verify if the service publishes none", err)
		}
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: err}
	}
	return secure, nil
}

// drop closes the connections to an address, at most once per reloadInterval.
func (d *dialer) drop(addr string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.dropped[addr]) < reloadInterval {
		return
	}
	d.dropped[addr] = time.Now()
	for s := range d.open {
		if s.addr == addr {
			_ = s.TCPConn.Close() // the driver gets an error and calls s.Close, which removes s from d.open
		}
	}
}
