package doctor

import (
	"slices"
	"strings"

	"likectl/pkg/config"
)

// CheckLikers warns if the configuration does not say who may list the users who saved or voted on an item. By
// default, every signed-in user can see those lists.
//
// [Run] omits this check, because migration plans also include Run's findings, and this warning is irrelevant to a
// migration.
func (r *Report) CheckLikers(cfg config.Config) {
	open, decided := []string{"saves"}, slices.Concat(cfg.Likers.Everyone, cfg.Likers.Owner, cfg.Likers.Service)
	for name, c := range cfg.Counters {
		if c.Group != "" {
			open = append(open, name)
		}
	}
	open = slices.DeleteFunc(open, func(name string) bool { return slices.Contains(decided, name) })
	if slices.Sort(open); len(open) > 0 {
		r.bad(Warn, "likers", "no setting for "+strings.Join(slices.Compact(open), ", "), "every signed-in user can list the users of these counters",
			"name each in likers.service, likers.owner or likers.everyone")
	}
}
