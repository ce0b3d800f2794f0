package httpapi

import (
	"net/netip"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/profile"
)

// AudiencesOf returns [Config.Likers] for a policy, and for the counters that are open to everyone. If a counter is in
// several lists, the strictest applies.
func AudiencesOf(p profile.Policy, open []likes.Counter) map[likes.Counter]Audience {
	all := map[likes.Counter]Audience{}
	for _, c := range open {
		all[c] = Everyone
	}
	for _, c := range p.OwnerLikers {
		all[c] = OwnerOnly
	}
	for _, c := range p.ServiceLikers {
		all[c] = ServiceOnly
	}
	return all
}

// RatesOf returns [Config.Rates] for limiters that are named as in the configuration.
func RatesOf(limiters map[string]*ratelimit.Limiter, proxies []netip.Prefix, refused func(bucket string)) Rates {
	return Rates{
		IP: limiters["ip"], Service: limiters["service"],
		Like: limiters["like"], Unlike: limiters["unlike"], Save: limiters["save"], Unsave: limiters["unsave"],
		View: limiters["view"], Share: limiters["share"], NewItem: limiters["new_item"],
		Proxies: proxies, Refused: refused,
	}
}
