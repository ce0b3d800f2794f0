// Package substitute runs an in-process Redis substitute for embedded mode. It persists nothing. Tier tests use a real
// Redis.
package substitute

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"

	"likectl/pkg/base/retry"
)

// Server is an in-process substitute for Redis. It listens on a local port.
type Server struct {
	redis *miniredis.Miniredis
	stop  context.CancelFunc
	done  chan struct{}
}

// Start starts a server that runs until Close, even if ctx ends. A goroutine advances the server's clock, so that keys
// expire.
func Start(ctx context.Context) (*Server, error) {
	s := &Server{redis: miniredis.NewMiniRedis(), done: make(chan struct{})}
	var history [20]byte
	_, _ = rand.Read(history[:]) // never fails (crypto/rand)
	info := fmt.Sprintf("redis_version:%s\r\nrole:master\r\nmaster_replid:%x\r\n", version, history)
	if err := s.redis.StartAddr("127.0.0.1:0"); err != nil {
		return nil, fmt.Errorf("start the stand-in for redis: %w", err)
	}
	s.redis.Server().SetPreHook(func(peer *server.Peer, command string, _ ...string) bool {
		switch command {
		case "INFO": // the cache needs a replication id
			peer.WriteBulk(info)
		case "CLUSTER": // on a cluster, scripts would get one key at a time
			peer.WriteError("ERR This instance has cluster support disabled")
		default:
			return false
		}
		return true
	})
	ctx, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer close(s.done)
		for pause := tick; retry.Sleep(ctx, pause) == nil; pause = max(tick, tickPerKey*time.Duration(len(s.redis.Keys()))) {
			s.redis.FastForward(pause)
		}
	}()
	return s, nil
}

const (
	// tick is the resolution of key expiry. It grows with the number of keys, because each tick sorts them all under a lock.
	tick, tickPerKey = 100 * time.Millisecond, 30 * time.Microsecond
	// version is the Redis version that the substitute reports.
	version = "7.0.0"
)

// Addr returns the address on which the server listens.
func (s *Server) Addr() string { return s.redis.Addr() }

// Close stops the server.
func (s *Server) Close() {
	s.stop()
	<-s.done
	s.redis.Close()
}
