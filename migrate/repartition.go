package migrate

import "context"

// Repartitions reports whether the present move is to another topic within tier 4.
func (r *Record) Repartitions() bool { return repartitions(r.Side(Source), r.Side(Target)) }

func repartitions(a, b Side) bool {
	return a.Tier == RegionTier && b.Tier == RegionTier && !copies(a, b) && a.Topic != b.Topic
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

func explainRepartition(from, to Side, start, cutover, finish *PlanStep) {
	start.Does = "open topic " + to.Topic + " on every instance; no data is copied"
	cutover.Does = "switch the instances over; counts are read from the database meanwhile"
	finish.Does, finish.Undo = "close topic "+from.Topic, "migrate to another topic"
}
