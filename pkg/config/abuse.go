package config

import (
	"fmt"
	"strings"
	"time"

	"likectl/pkg/access/abuse"
	"likectl/pkg/access/httpcall"
	"likectl/pkg/access/ratelimit"
)

// Abuse configures the rules against fake likes. All are off by default.
type Abuse struct {
	Velocity     Velocity      `mapstructure:"velocity" doc:"how fast likes may come, beside the limits of users"`
	Reputation   Reputation    `mapstructure:"reputation" doc:"who is refused or slowed"`
	Scorer       Scorer        `mapstructure:"scorer" doc:"an HTTP service that is asked about each like"`
	Batch        bool          `mapstructure:"batch" doc:"check the likes of likes:batch too, except with the scorer"`
	DeviceHeader string        `mapstructure:"device_header" doc:"the header that names the client's device"`
	Refresh      time.Duration `mapstructure:"refresh" doc:"how often the files of reputation and scorer are read again"`
}

// Velocity holds rate limits against fake likes. Likes and saves are counted separately, and the counts are not
// shared between processes. For each limit, a process tracks at most limits.max_keys users, items, addresses or
// devices.
type Velocity struct {
	UserOwner []Limit `mapstructure:"user_owner" doc:"likes by one user on the items of one owner; empty: not limited"`
	Item      []Limit `mapstructure:"item" doc:"likes of one item by everybody; empty: not limited"`
	IP        []Limit `mapstructure:"ip" doc:"likes from one client address, except with a service token; empty: not limited"`
	Device    []Limit `mapstructure:"device" doc:"likes from one device; empty: not limited"`
}

// Reputation configures a list of suspect users, addresses and devices. Their likes are refused or get lower rate limits.
type Reputation struct {
	File       string `mapstructure:"file" doc:"lines of user ID, ip NETWORK or device NAME, each with deny or slow; empty: none"`
	SlowFactor int    `mapstructure:"slow_factor" doc:"what velocity limits are divided by for those who are slowed"`
}

// Scorer configures an external HTTP service that decides whether to accept each like.
type Scorer struct {
	URL         string        `mapstructure:"url" doc:"https URL that is sent a POST; http on this machine only; empty: none"`
	TokenFile   string        `mapstructure:"token_file" doc:"file with the bearer token it is sent; empty: none"`
	Timeout     time.Duration `mapstructure:"timeout" doc:"limit of one call, which adds to the latency of a like"`
	OnError     string        `mapstructure:"on_error" doc:"when it fails: allow, or refuse with 503"`
	MaxInFlight int           `mapstructure:"max_in_flight" doc:"concurrent calls; more queue within the timeout"`
}

func defaultAbuse() Abuse {
	return Abuse{
		Velocity:     Velocity{UserOwner: []Limit{}, Item: []Limit{}, IP: []Limit{}, Device: []Limit{}},
		Reputation:   Reputation{SlowFactor: 10},
		Scorer:       Scorer{Timeout: 50 * time.Millisecond, OnError: "allow", MaxInFlight: 64},
		DeviceHeader: "Like-Device", Refresh: 5 * time.Second,
	}
}

// maxInFlight is the highest allowed value of max_in_flight for an external service. It is far more than one process needs.
const maxInFlight = 10_000

// check reports every invalid key. Its second argument is the value of http.request_timeout.
func (a *Abuse) check(report func(ok bool, key, want string), request time.Duration) {
	for key, list := range map[string][]Limit{
		"user_owner": a.Velocity.UserOwner, "item": a.Velocity.Item, "ip": a.Velocity.IP, "device": a.Velocity.Device,
	} {
		if len(list) == 0 {
			continue // an empty list means no limit
		}
		if err := ratelimit.Check(limits(list)); err != nil {
			report(false, "abuse.velocity."+key, err.Error())
		}
	}
	report(isHeaderName(a.DeviceHeader), "abuse.device_header", "want the name of a header, such as Like-Device")
	report(a.Refresh <= maxRefresh, "abuse.refresh", fmt.Sprintf("want at most %v", maxRefresh))
	report(a.Reputation.SlowFactor != 1, "abuse.reputation.slow_factor", "want at least 2, since 1 slows nobody")
	report(oneOf(a.Scorer.OnError, "allow", "refuse"), "abuse.scorer.on_error", "want allow or refuse")
	report(a.Scorer.Timeout < request, "abuse.scorer.timeout", "want less than http.request_timeout")
	report(a.Scorer.MaxInFlight <= maxInFlight, "abuse.scorer.max_in_flight", fmt.Sprintf("want at most %d", maxInFlight))
	report(a.Scorer.TokenFile == "" || a.Scorer.URL != "", "abuse.scorer.token_file", "is read only with abuse.scorer.url")
	// Skip this check if a limit is 0 or below, because Config.problems already reports that.
	if a.Scorer.URL != "" && a.Scorer.Timeout > 0 && a.Scorer.MaxInFlight > 0 {
		s := a.scorer()
		if err := s.Check(); err != nil {
			report(false, "abuse.scorer", err.Error())
		}
	}
}

func (a *Abuse) scorer() abuse.Scorer {
	s := a.Scorer
	return abuse.Scorer{
		Endpoint:   httpcall.Endpoint{URL: s.URL, TokenFile: s.TokenFile, Timeout: s.Timeout, MaxInFlight: s.MaxInFlight},
		FailClosed: s.OnError == "refuse",
	}
}

// Guard converts the abuse section to an [abuse.Config]. The caller must add the item types, the hooks and the logger.
func (c Config) Guard() abuse.Config {
	a := c.Abuse
	return abuse.Config{
		Velocity: abuse.Velocity{
			UserOwner: limits(a.Velocity.UserOwner), Item: limits(a.Velocity.Item), IP: limits(a.Velocity.IP), Device: limits(a.Velocity.Device),
			MaxKeys: c.Limits.MaxKeys,
		},
		List: a.Reputation.File, SlowFactor: a.Reputation.SlowFactor, Scorer: a.scorer(), Batch: a.Batch, Refresh: a.Refresh,
		IDs: c.IDs.Text(),
	}
}

// isHeaderName reports whether name consists of letters, digits and dashes. RFC 9110 allows other characters in
// header names, but some proxies drop headers that use them.
func isHeaderName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-"
	return name != "" && strings.Trim(name, letters) == ""
}
