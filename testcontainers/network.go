package containers

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Network stands between likectl and its backends. It delays their replies, and counts round trips.
type Network struct {
	Delay time.Duration

	mu sync.Mutex
	// chains has the trips in sequence for each backend, and for all of them. It is nil unless Trips is running.
	chains map[string]chain
	since  time.Time
}

type chain struct {
	trips int
	end   time.Time
}

// AllBackends is the key of the total in the result of [Network.Trips].
const AllBackends = "all"

// Trips returns the most round trips that were made one after the other during step. Background work can add to them.
func (n *Network) Trips(step func()) map[string]int {
	n.mu.Lock()
	n.chains, n.since = map[string]chain{}, time.Now()
	n.mu.Unlock()
	step()
	n.mu.Lock()
	defer n.mu.Unlock()
	trips := map[string]int{}
	for backend, c := range n.chains {
		trips[backend] = c.trips
	}
	n.chains = nil
	return trips
}

// Route returns a loopback address that leads to a backend until the context ends.
func (n *Network) Route(ctx context.Context, backend, upstream string) (string, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go n.forward(ctx, backend, client, upstream)
		}
	}()
	return listener.Addr().String(), nil
}

func (n *Network) forward(ctx context.Context, backend string, client net.Conn, upstream string) {
	defer func() { _ = client.Close() }()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", upstream)
	if err != nil {
		return
	}
	type reply struct {
		asked, due time.Time
		text       []byte
	}
	asked, replies := make(chan time.Time, 1), make(chan reply, 256)
	go func() {
		eachRead(client, func(text []byte) {
			select {
			case asked <- time.Now():
			default: // the same request goes on
			}
			_, _ = server.Write(text)
		})
		_ = server.Close()
	}()
	go func() {
		defer close(replies)
		direct, routed := advertised(upstream), advertised(client.LocalAddr().String())
		eachRead(server, func(text []byte) {
			r := reply{due: time.Now().Add(n.Delay), text: bytes.ReplaceAll(text, direct, routed)}
			select {
			case r.asked = <-asked:
			default: // the same reply goes on
			}
			replies <- r
		})
	}()
	for r := range replies {
		<-time.After(time.Until(r.due))
		n.count(backend, r.asked)
		_, _ = client.Write(r.text)
	}
}

func eachRead(from net.Conn, f func([]byte)) {
	b := make([]byte, 64<<10)
	for n, err := from.Read(b); err == nil; n, err = from.Read(b) {
		f(b[:n])
	}
}

// advertised encodes an address as Kafka's metadata does. Clients connect to the address that they find there.
func advertised(addr string) []byte {
	a := netip.MustParseAddrPort(addr)
	return binary.BigEndian.AppendUint32([]byte(a.Addr().String()), uint32(a.Port()))
}

// count adds a trip that ends now to each chain that had ended before the trip began.
func (n *Network) count(backend string, began time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range []string{backend, AllBackends} {
		if c := n.chains[name]; n.chains != nil && began.After(n.since) && began.After(c.end) {
			n.chains[name] = chain{c.trips + 1, time.Now()}
		}
	}
}
