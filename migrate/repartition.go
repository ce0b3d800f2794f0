package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"likectl/pkg/config"
)

// Repartitions reports whether the present move is to another topic within tier 3, 4 or 5.
func (r *Record) Repartitions() bool { return repartitions(r.Side(Source), r.Side(Target)) }

func repartitions(a, b Side) bool {
	sameRegions := !a.Needs().Regions || !a.Embedded && len(a.RegionsBeyond(b))+len(b.RegionsBeyond(a)) == 0
	return a.Tier == b.Tier && a.Needs().Log && sameRegions && !copies(a, b) && a.Topic != b.Topic
}

// requireRepartitions returns ErrInvalid if a route changes the topic of tier 3, and a running instance cannot do that.
func requireRepartitions(route []Side, all []Member) error {
	i := slices.IndexFunc(all, func(m Member) bool { return m.Alive() && !m.Repartitions })
	if i >= 0 && len(route) == 2 && repartitions(route[0], route[1]) && !route[0].Needs().Registers {
		return refuse("instance %s runs an older likectl, which cannot change the topic of tier 3; upgrade it first", all[i].Name)
	}
	return nil
}

// requireUpgraded returns ErrInvalid if a running instance is of a release that refuses this one's Postgres schema. It can
// go on serving, but cannot open the target.
func requireUpgraded(route []Side, all []Member) error {
	i := slices.IndexFunc(all, func(m Member) bool { return m.Alive() && !m.OpensLaterSchemas })
	if i >= 0 && len(route) > 1 && !route[0].Embedded {
		return refuse("instance %s runs an older likectl, which cannot open the target; upgrade it first", all[i].Name)
	}
	return nil
}

// RequireGrowth returns ErrInvalid if a running instance is of a release that cannot move slots or change topics at tier
// 4. See [Member.Grows].
func RequireGrowth(ctx context.Context, reg Registry) error {
	all, err := members(ctx, reg)
	for _, m := range all {
		if err == nil && m.Alive() && !m.Grows {
			return refuse("instance %s runs an older likectl, which would miscount during this move; upgrade it first", m.Name)
		}
	}
	return err
}

// DatabasesOf returns [Member.Databases] for a configuration's regions.
func DatabasesOf(regions ...config.Region) string {
	each := make([]string, len(regions))
	for i, r := range regions {
		each[i] = fmt.Sprintf("%s:%d", r.Name, len(r.Postgres))
	}
	return strings.Join(each, " ")
}

// RequireReady returns ErrInvalid unless the region with the given registry allows a region to grow. It must not be
// migrating, and its instances must know the databases of the region that grows.
func RequireReady(ctx context.Context, reg Registry, grows config.Region) error {
	if r, err := Load(ctx, reg); err != nil || r.Active() {
		return cmp.Or(err, refuse("a migration is under way; finish it or roll it back first"))
	}
	all, err := members(ctx, reg)
	for _, m := range all {
		switch {
		case err != nil || !m.Alive():
		case m.Databases == "":
			return refuse("instance %s runs an older likectl, whose regions cannot grow; upgrade it first", m.Name)
		case !slices.Contains(strings.Fields(m.Databases), DatabasesOf(grows)):
			return refuse("instance %s is not configured with the %d databases of %s; restart it with the current configuration", m.Name, len(grows.Postgres), grows.Name)
		}
	}
	return err
}

func explainRepartition(from, to Side, start, cutover, finish *PlanStep) {
	start.Does = "open topic " + to.Topic + " on every instance; no data is copied"
	if to.Needs().Regions {
		start.Does = "open topic " + to.Topic + " in every region, and wait until MirrorMaker copies it; no data is copied"
	}
	cutover.Does = "switch the instances over; counts are read from the database meanwhile"
	finish.Does, finish.Undo = "close topic "+from.Topic, "migrate to another topic"
}
