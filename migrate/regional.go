package migrate

import (
	"slices"
	"strings"
)

// A move to, from or within tier 5 changes only the set of regions. Its source and target have the same stores, log and cache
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

func changesRegions(a, b Side) bool { return a.Needs().Regions || b.Needs().Regions }

// ChangesRegions reports whether the current move's source or target is tier 5.
func (r *Record) ChangesRegions() bool {
	return r.Exists() && changesRegions(r.Side(Source), r.Side(Target))
}

// Open returns the tiers that instances have open, starting with the tier that answers requests. As long as other regions may
// be running, that is tier 5, because erasures must wait for those regions.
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

// Running returns side with the tier that a process really runs, given the process's configured tier. Until a
// migration has involved tier 5, the configuration alone decides between tiers 4 and 5.
func (r *Record) Running(side Side, configured int) Side {
	if !r.Regional && side.Tier == RegionTier {
		side.Tier = max(side.Tier, configured)
	}
	return side
}
