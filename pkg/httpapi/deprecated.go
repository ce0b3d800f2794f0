package httpapi

import (
	"time"
)

// DefaultServer returns the default limits.
//
// Deprecated: fill a [ServerConfig] from the field HTTP of [likectl/pkg/config.Default].
func DefaultServer() ServerConfig {
	return ServerConfig{
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 15 * time.Second, WriteTimeout: 30 * time.Second,
		IdleTimeout: time.Minute, MaxHeader: 16 << 10, MaxConns: 20_000,
	}
}

// Refused returns how many connections were closed because the connection limit was reached.
//
// Deprecated: compare the process's open connections with ServerConfig.MaxConns.
func (s *Server) Refused() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns == nil {
		return 0
	}
	return s.conns.refused.Load()
}
