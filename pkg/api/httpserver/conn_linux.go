package httpserver

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// State asks the kernel whether the client still has the connection open, and how long ago its last byte arrived. It
// reads no data, so any goroutine may call it. A connection that is not TCP counts as open.
func (c *Conn) State() (open bool, silentFor time.Duration) {
	socket, ok := c.Conn.(syscall.Conn)
	if !ok {
		return true, 0
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return true, 0
	}

	open = true
	err = raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return
		}
		open = info.State == unix.BPF_TCP_ESTABLISHED
		// An eBPF sidecar can deliver requests past TCP. The time since the last byte is then the connection's age.
		if info.Bytes_received > 0 {
			silentFor = time.Duration(info.Last_data_recv) * time.Millisecond
		}
	})
	return open && err == nil, silentFor
}
