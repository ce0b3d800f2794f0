package config

import (
	"fmt"
	"time"

	"likectl/pkg/access/httpcall"
	"likectl/pkg/config/defaults"
)

// Visibility configures access checks for items.
type Visibility struct {
	Cache      time.Duration `mapstructure:"cache" is:"rule" doc:"how long another instance may take to see a change of an item, block or follow"`
	MaxEntries int           `mapstructure:"max_entries" is:"local" doc:"cached items, viewers and decisions, about 250 bytes each"`
	Stale      time.Duration `mapstructure:"stale" is:"rule" doc:"how long cached visibility and a replica are used while the database is down; then requests get 503"`
	Authorizer Authorizer    `mapstructure:"authorizer" doc:"a service of yours that decides instead of likectl's own tables"`
}

// Authorizer is an external service that decides who may see an item.
type Authorizer struct {
	URL         string        `mapstructure:"url" is:"rule" doc:"https URL, http on this machine only; empty: likectl's own tables decide"`
	Timeout     time.Duration `mapstructure:"timeout" is:"local" doc:"time after which a call fails and the request gets 503"`
	MaxInFlight int           `mapstructure:"max_in_flight" is:"local" doc:"calls at once; more wait, within the timeout"`
	TokenFile   string        `mapstructure:"token_file" is:"local" doc:"file with a bearer token for the calls; empty: none"`
}

// defaultVisibility returns the defaults, which use no external authorizer.
func defaultVisibility() Visibility {
	v := defaults.Visibility()
	return Visibility{
		Cache: v.Cache, MaxEntries: v.MaxEntries, Stale: v.Stale,
		Authorizer: Authorizer{Timeout: 500 * time.Millisecond, MaxInFlight: 64},
	}
}

// Upper limits for the visibility cache. They bound its memory, and the time until a change takes effect.
const (
	maxVisibilityCache   = time.Minute
	maxVisibilityEntries = 10_000_000
	maxVisibilityStale   = 24 * time.Hour
)

// check reports every invalid key. Its second argument is the value of http.request_timeout.
func (v *Visibility) check(report func(ok bool, key, want string), request time.Duration) {
	const key = "visibility."
	report(v.Cache <= maxVisibilityCache, key+"cache", fmt.Sprintf("want at most %v", maxVisibilityCache))
	report(v.MaxEntries <= maxVisibilityEntries, key+"max_entries", fmt.Sprintf("want at most %d", maxVisibilityEntries))
	report(v.Stale >= v.Cache && v.Stale <= maxVisibilityStale, key+"stale", fmt.Sprintf("want at least visibility.cache and at most %v", maxVisibilityStale))
	a := v.Authorizer
	report(a.URL == "" || a.Timeout < request, key+"authorizer.timeout", "want less than http.request_timeout")
	report(a.MaxInFlight <= maxInFlight, key+"authorizer.max_in_flight", fmt.Sprintf("want at most %d", maxInFlight))
	report(a.URL != "" || a.TokenFile == "", key+"authorizer.token_file", "read only with visibility.authorizer.url")
	if a.URL != "" && a.Timeout > 0 && a.MaxInFlight > 0 {
		if err := a.Endpoint().Check(); err != nil {
			report(false, key+"authorizer", err.Error())
		}
	}
}

// Endpoint converts the section to an [httpcall.Endpoint].
func (a Authorizer) Endpoint() httpcall.Endpoint {
	return httpcall.Endpoint{URL: a.URL, TokenFile: a.TokenFile, Timeout: a.Timeout, MaxInFlight: a.MaxInFlight}
}
