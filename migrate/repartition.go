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
