package httpserver

import (
	"fmt"
	"net"
	"net/http"
)

// sendBuffer is the size of a stream's socket send buffer, in bytes. It limits the kernel memory that a
// slow client can hold.
const sendBuffer = 64 << 10

// TakeOver runs serve with the request's connection, in another goroutine.
func TakeOver(w http.ResponseWriter, serve func(net.Conn)) error {
	bounded := func(c net.Conn) {
		if tcp, ok := c.(*net.TCPConn); ok {
			_ = tcp.SetWriteBuffer(sendBuffer) // if this fails, a slow client is still detected, but later
		}
	}
	if x, ok := w.(*exchange); ok {
		own := x.conn
		bounded(own.Conn)
		x.fast.HijackSetNoResponse(true)
		x.fast.Hijack(func(net.Conn) { serve(own) })
		return nil
	}
	own, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return fmt.Errorf("take over the connection: %w", err)
	}
	bounded(own)
	go serve(own)
	return nil
}
