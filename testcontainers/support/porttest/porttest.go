// Package porttest finds ports for the servers that tests and benchmarks start. They lie
// below the range from which the kernel picks client ports (32768 up), or another
// connection could take a killed server's port before it starts again.
package porttest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

// given holds the ports already handed out, whose servers may be stopped at the moment.
var given sync.Map

// locks has one byte for each port. Packages are tested at the same time, and a process locks
// the bytes of its ports until it ends.
var locks = sync.OnceValues(func() (*os.File, error) {
	return os.OpenFile(filepath.Join(os.TempDir(), fmt.Sprintf("likectl-ports-%d", os.Getuid())), os.O_RDWR|os.O_CREATE, 0o600)
})

// lock reports whether no other process holds the port.
func lock(port int) bool {
	f, err := locks()
	return err != nil || syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK, Start: int64(port), Len: 1}) == nil
}

// Hold keeps ports from being given out: those of a server that another process has left running.
func Hold(ports ...int) {
	for _, p := range ports {
		given.Store(p, true)
		lock(p)
	}
}

// Free returns n consecutive loopback ports that nothing listens on, and none that was given to a process that still runs.
func Free(ctx context.Context, n int) ([]int, error) {
	const lowest, highest = 20000, 32000
	for range 100 {
		base := lowest + rand.IntN(highest-lowest-n)
		ports := make([]int, 0, n)
		for p := base; p < base+n; p++ {
			if _, was := given.LoadOrStore(p, true); was {
				break
			}
			l, err := new(net.ListenConfig).Listen(ctx, "tcp", loopback(p))
			if err != nil {
				break
			}
			if _ = l.Close(); !lock(p) {
				break
			}
			ports = append(ports, p)
		}
		if len(ports) == n {
			return ports, nil
		}
	}
	return nil, fmt.Errorf("find %d free consecutive ports between %d and %d", n, lowest, highest)
}

// Addr returns a free port as HOST:PORT.
func Addr(ctx context.Context) (string, error) {
	ports, err := Free(ctx, 1)
	if err != nil {
		return "", err
	}
	return loopback(ports[0]), nil
}

// MustAddr is Addr for a test, which fails if there is none.
func MustAddr(tb testing.TB) string {
	tb.Helper()
	addr, err := Addr(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	return addr
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
