package migrate

import (
	"slices"
	"strings"
)

// A move to, from or within tier 5 changes either the topic (see lockstep.go) or only the set of regions.
// In the second case, its source and target have the same stores, log and cache
// in the home region, so instances open one tier instead of two.

// RegionTier is the tier that each region of tier 5 runs.
const RegionTier = 4

// RegionsCheckpoint names a checkpoint that is saved once every instance runs tier 5, before any region joins.
const RegionsCheckpoint = "regions"

// RegionNames returns the side's regions; none below tier 5.
func (s Side) RegionNames() []string { return strings.Fields(s.Regions) }

// RegionsBeyond returns the regions, other than home, that s has and o lacks.
func (s Side) RegionsBeyond(o Side) []string {
	return slices.DeleteFunc(s.RegionNames(), func(name string) bool { return name == s.Region || slices.Contains(o.RegionNames(), name) })
}

func changesRegions(a, b Side) bool {
	return (a.Needs().Regions || b.Needs().Regions) && !repartitions(a, b)
}

// ChangesRegions reports whether the current move's source or target is tier 5, unless it only changes the topic.
func (r *Record) ChangesRegions() bool {
	return r.Exists() && changesRegions(r.Side(Source), r.Side(Target))
}

// Open returns the tiers that instances must have open, starting with the tier that answers requests. During a move to or
// from tier 5, instances run tier 5 for as long as other regions may be running. Only tier 5 makes an erasure wait for
// those regions.
func (r *Record) Open() []Side {
	serving, other := r.Side(r.Serving()), r.Side(r.Serving().Other())
	switch {
	case !r.ChangesRegions() && r.BothOpen():
		return []Side{serving, other}
	case r.ChangesRegions() && !serving.Needs().Regions && (r.BothOpen() || r.Checkpoints[RegionsCheckpoint] != nil):
		return []Side{other}
	default:
		return []Side{serving}
	}
}

// Running returns side with its Tier set to the tier that a process really runs. A process that is configured for tier 5
// runs tier 5 even if the record says tier 4. This exception ends once a migration has involved tier 5.
func (r *Record) Running(side Side, configured int) Side {
	if !r.Regional && side.Tier == RegionTier {
		side.Tier = max(side.Tier, configured)
	}
	return side
}
