package main

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"likectl/benchmarks/runner"
)

// The fixed request and response of the no-op server, which is used to measure the load generator itself.
const (
	nothingRequest = "GET / HTTP/1.1\r\nHost: nothing\r\n\r\n"
	nothingAnswer  = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 11\r\n\r\n{\"count\":1}"
)

// serveNothing answers every request with the same bytes, until ctx ends. It treats each read as one request, so
// clients must not pipeline.
func serveNothing(ctx context.Context, addr string) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	go func() {
		<-ctx.Done()
		_ = l.Close() // unblocks Accept
	}()
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil {
			return err
		}
		go func() {
			defer c.Close() //nolint:errcheck // the client has already disconnected
			in := make([]byte, 4096)
			for {
				if _, err := c.Read(in); err != nil {
					return
				}
				if _, err := io.WriteString(c, nothingAnswer); err != nil {
					return
				}
			}
		}()
	}
}

// measureGenerator measures the load generator against a server that does nothing. A rate of 0 sends as fast as possible.
func (l *lab) measureGenerator(ctx context.Context, connections int, rate float64, d time.Duration) (s runner.Sample, err error) {
	p, err := l.front(ctx, "nothing", "")
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, p.Stop()) }()
	s, _, err = drive(ctx, p.Addr, connections, rate, d, map[string]int{runner.Server: p.PID()}, func(_ int) runner.Script {
		return runner.Script{Good: runner.Status200, Next: func(b []byte) ([]byte, int64) { return append(b, nothingRequest...), 1 }}
	})
	return s, err
}

// raw measures a minimal client, which writes fixed bytes and reads a fixed-length response.
func (l *lab) raw(ctx context.Context, connections int, d time.Duration) (s runner.Sample, err error) {
	p, err := l.front(ctx, "nothing", "")
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, p.Stop()) }()
	socket := make([]net.Conn, connections)
	answer := make([][]byte, connections)
	for i := range socket {
		if socket[i], err = new(net.Dialer).DialContext(ctx, "tcp", p.Addr); err != nil {
			return s, err
		}
		defer socket[i].Close() //nolint:errcheck // the measurement is over by then
		answer[i] = make([]byte, len(nothingAnswer))
	}
	m := runner.NewMeter(true, map[string]int{runner.Server: p.PID()})
	s, err = runner.Callers(ctx, connections, d, func(_ context.Context, i int) error {
		if _, err := io.WriteString(socket[i], nothingRequest); err != nil {
			return err
		}
		_, err := io.ReadFull(socket[i], answer[i])
		return err
	})
	s.CPU = m.PerLike(s.Done)
	return s, err
}
