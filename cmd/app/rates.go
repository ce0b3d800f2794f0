package app

import (
	"log/slog"

	"likectl/pkg/config"
	"likectl/pkg/httpapi"
	"likectl/pkg/limit"
	"likectl/pkg/telemetry"
)

// rates builds the configured rate limiters, if they are enabled. They count in Redis if it is available and sharing
// is on.
func rates(all config.Config, store limit.Store, metrics *telemetry.Metrics, log *slog.Logger) (httpapi.Rates, error) {
	cfg := all.Limits
	proxies, err := cfg.Proxies()
	if err != nil {
		return httpapi.Rates{}, err
	}
	if !cfg.Enabled {
		return httpapi.Rates{Proxies: proxies}, nil // abuse rules and streams still need the client's address
	}
	shared, err := sharedLimits(all, store, metrics, log)
	if err != nil {
		return httpapi.Rates{}, err
	}
	limiters := make(map[string]*limit.Limiter)
	for name, limits := range cfg.Buckets() {
		in := shared
		if name == "ip" {
			// Keep this limit local. It applies to every request, where a round trip would cost more than most reads,
			// and each instance can detect a flood alone.
			in = nil
		}
		if limiters[name], err = in.New(name, cfg.MaxKeys, limits...); err != nil {
			return httpapi.Rates{}, err
		}
		metrics.Bucket(name)
	}
	return httpapi.Rates{
		IP: limiters["ip"], Service: limiters["service"],
		Like: limiters["like"], Unlike: limiters["unlike"], Save: limiters["save"], Unsave: limiters["unsave"],
		View: limiters["view"], Share: limiters["share"], NewItem: limiters["new_item"],
		Proxies: proxies, Refused: metrics.RateLimited,
	}, nil
}

// sharedLimits returns nil if every process counts for itself.
func sharedLimits(cfg config.Config, store limit.Store, metrics *telemetry.Metrics, log *slog.Logger) (*limit.Shared, error) {
	if store == nil || !cfg.Limits.Shared {
		return nil, nil //nolint:nilnil // limiters of a nil one count in the process
	}
	c := limit.DefaultShared()
	c.Timeout = cfg.Redis.Timeout
	c.Decided, c.Failed, c.Log = metrics.LimitDecided, metrics.LimitFailed, log
	return limit.NewShared(store, c)
}
