package config

import (
	"net/netip"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/config/defaults"
)

// bucket holds the rate limits for one kind of request, such as "like" or "view".
type bucket struct {
	name   string
	limits *[]Limit
}

func (l *Limits) buckets() []bucket {
	return []bucket{
		{"like", &l.Like},
		{"unlike", &l.Unlike},
		{"save", &l.Save},
		{"unsave", &l.Unsave},
		{"view", &l.View},
		{"share", &l.Share},
		{"new_item", &l.NewItem},
		{"ip", &l.IP},
		{"service", &l.Service},
	}
}

// check reports every invalid key. It does so even if limits are disabled, so that mistakes show early.
func (l *Limits) check(report func(ok bool, key, want string)) {
	for _, b := range l.buckets() {
		if (b.name == "service" || b.name == "new_item") && len(*b.limits) == 0 {
			continue // an empty list means no limit
		}
		if err := ratelimit.Check(limits(*b.limits)); err != nil {
			report(false, "limits."+b.name, err.Error())
		}
	}
	if _, err := l.Proxies(); err != nil {
		report(false, "limits.trusted_proxies", err.Error())
	}
}

// Buckets returns the rate limits by bucket name. It omits buckets that have no limits.
func (l *Limits) Buckets() map[string][]ratelimit.Limit {
	buckets := make(map[string][]ratelimit.Limit)
	for _, b := range l.buckets() {
		if len(*b.limits) > 0 {
			buckets[b.name] = limits(*b.limits)
		}
	}
	return buckets
}

func limits(list []Limit) []ratelimit.Limit {
	out := make([]ratelimit.Limit, len(list))
	for i, l := range list {
		out[i] = ratelimit.Limit{Max: l.Limit, Window: l.Window, Burst: l.Burst}
	}
	return out
}

// Proxies parses trusted_proxies as networks.
func (l *Limits) Proxies() ([]netip.Prefix, error) { return defaults.ParseProxies(l.TrustedProxies) }
