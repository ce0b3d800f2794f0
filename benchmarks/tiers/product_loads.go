package main

import (
	"slices"
	"time"

	"likectl/benchmarks/runner"
)

// siteTiers omits tier 5, because each of its regions works like tier 4.
var siteTiers = tiers[:4]

// sites returns the benchmarks that show what the features cost an application with signed-in users, at tiers 1 to 4.
func (l *lab) sites() (parts []part) {
	var tier1 *site
	for _, tier := range siteTiers {
		reads := part{name: tierName(tier) + " with signed-in readers", rounds: fewRounds, timeout: 10 * time.Minute, about: "Closed loop; rates in requests. benchmarks/README.md describes the set-ups and loads."}
		writes := reads
		writes.name = tierName(tier) + " with signed-in likers"
		reading, writing := &systemGroup{lab: l}, &systemGroup{lab: l}
		add := func(p *part, on *systemGroup, s *site, load runner.Traffic, run measure) {
			if p.add(s.title(), load, on, run); l.only.MatchString(p.cases[len(p.cases)-1].Name()) && !slices.Contains(on.systems, s.system) {
				on.systems = append(on.systems, s.system)
			}
		}
		full := l.site(tier, l.dataset(product))
		all := []*site{l.site(tier, l.dataset(deleted)), l.site(tier, l.dataset(bare)), full}
		for _, load := range []runner.Traffic{page, feed} {
			for _, s := range all {
				add(&reads, reading, s, load, s.reads(load))
			}
		}
		for _, s := range all {
			add(&writes, writing, s, like, s.likeClosedLoop)
		}
		parts = append(parts, reads, writes)
		switch tier {
		case 1:
			tier1 = full
		case 3, 4:
			parts = append(parts, l.halfLoad(full, tier1))
		}
	}
	return parts
}
