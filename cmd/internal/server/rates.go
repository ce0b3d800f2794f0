package server

import (
	"likectl/pkg/access/ratelimit"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/store/redis/limits"
)

// rates builds the configured rate limiters, if they are enabled. The limiters keep their state in Redis if the
// tier has a cache and limits.shared is set.
func (s *stack) rates() (httpapi.Rates, error) {
	cfg, metrics := s.cfg.Limits, s.metrics
	proxies, err := cfg.Proxies()
	if err != nil {
		return httpapi.Rates{}, err
	}
	if !cfg.Enabled {
		return httpapi.Rates{Proxies: proxies}, nil // abuse rules and streams still need the client's address
	}
	shared, err := s.sharedLimits()
	if err != nil {
		return httpapi.Rates{}, err
	}
	limiters := make(map[string]*ratelimit.Limiter)
	for name, limits := range cfg.Buckets() {
		in := shared
		if name == "ip" {
			// Keep the per-IP limit in this process. It applies to every request, and a round trip to Redis would cost more
			// than most reads. Each instance can detect a flood on its own.
			in = nil
		}
		if limiters[name], err = in.New(name, cfg.MaxKeys, limits...); err != nil {
			return httpapi.Rates{}, err
		}
		metrics.Bucket(name)
	}
	return httpapi.RatesOf(limiters, proxies, metrics.RateLimited), nil
}

// sharedLimits returns the rate limit state that instances share in Redis, or nil if each process keeps its own.
func (s *stack) sharedLimits() (*ratelimit.Shared, error) {
	if s.Assembly.Stores.Cache == nil || !s.cfg.Limits.Shared {
		return nil, nil //nolint:nilnil // a nil *Shared is valid: its limiters keep their state in memory
	}
	c, inRedis := ratelimit.DefaultShared(), limits.Default(s.Assembly.Secret) // the secret is used to hash user ids and addresses
	c.Timeout = s.Assembly.Config.Redis.Timeout
	inRedis.Timeout = c.Timeout
	inRedis.Send = s.Assembly.Stores.Cache.Send
	c.Decided, c.Failed, c.Log = s.metrics.LimitDecided, s.metrics.LimitFailed, s.log
	store, err := limits.Start(s.Assembly.Stores.Cache.Client(), inRedis)
	if err != nil {
		return nil, err
	}
	s.Opened.Push("limits", store.Close)
	return ratelimit.NewShared(store, c)
}
