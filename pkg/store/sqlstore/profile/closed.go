package profile

import (
	"maps"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// Users have reacted in the belief that nobody can list them. So a counter that was closed stays closed until a
// configuration opens it by name.

// isVote reports whether a counter's likers are for services only by default, as those of saves are.
func (c Counter) isVote() bool { return c.Group != "" || c.Weight < 0 }

// KeepClosed returns the policy of r with the counters that earlier rules have closed, except those that r or open name.
func (r Rules) KeepClosed(earlier Rules, open []likes.Counter) Policy {
	p := r.Policy
	named := slices.Concat(open, p.OwnerLikers, p.ServiceLikers)
	keep := func(list, closed []likes.Counter) []likes.Counter {
		for _, c := range closed {
			if !slices.Contains(named, c) {
				list = append(slices.Clip(list), c)
				named = append(named, c)
			}
		}
		return list
	}

	stillVotes := append(r.Counters.votes(), likes.Saves)
	formerVotes := slices.DeleteFunc(earlier.Counters.votes(), func(c likes.Counter) bool { return slices.Contains(stillVotes, c) })
	p.OwnerLikers = keep(p.OwnerLikers, earlier.Policy.OwnerLikers)
	p.ServiceLikers = keep(p.ServiceLikers, slices.Concat(earlier.Policy.ServiceLikers, formerVotes))
	return p
}

func (cs Counters) votes() (votes []likes.Counter) {
	for _, name := range slices.Sorted(maps.Keys(cs)) {
		if cs[name].isVote() && cs[name].Stored().IsSet() {
			votes = append(votes, cs[name].Stored())
		}
	}
	return votes
}

// served returns the built-in sets and the configured counters.
func (cs Counters) served() []likes.Counter {
	return append(tables.Map(slices.Collect(maps.Values(cs)), Counter.Stored), likes.Likes, likes.Saves)
}
