package doctor

import (
	"context"
	"fmt"

	"likectl/pkg/config"
	"likectl/pkg/store/postgres"
)

// clusters checks each database separately, and then checks that all agree on which users are erased.
func (r *Report) clusters(ctx context.Context, cfg config.Config, instances int) {
	all := make([]*postgres.Inspection, len(cfg.Postgres.Clusters))
	for i, c := range cfg.Postgres.Clusters {
		one := cfg
		one.Postgres.DSN, one.Postgres.Clusters = c.DSN, nil
		one.Postgres.ReplicaDSN = cfg.ReplicaDSNs()[i]
		var of Report
		all[i] = of.postgres(ctx, one, instances)
		for _, f := range of.Findings {
			f.Check = fmt.Sprintf("database %d: %s", i, f.Check)
			r.Findings = append(r.Findings, f)
		}
	}
	if first := all[0]; first != nil && first.Schema == nil {
		r.moves(first)
		for i, found := range all[1:] {
			if found != nil && found.Schema == nil {
				r.erasures(i+1, first, found)
			}
		}
	}
}

// erasures checks that database i has finished at least as many user erasures as database 0. That should always hold,
// because each erasure finishes in database 0 last.
//
// The caller must inspect database 0 first. Otherwise an erasure that runs between the two inspections would seem to
// be missing from database i.
func (r *Report) erasures(i int, first, found *postgres.Inspection) {
	check := fmt.Sprintf("database %d: erasures", i)
	switch {
	case found.UserHash != first.UserHash:
		r.bad(Fail, check, "another key for the hashes of erased users than in database 0",
			"the service does not start: a user erased in one could still like in the other",
			"likectl schema up, which gives the key to a database that has erased nobody")
	case found.Erased < first.Erased:
		r.bad(Fail, check, fmt.Sprintf("%d finished, %d in database 0", found.Erased, first.Erased),
			"erased users can still like here, as happens after a backup was restored", "likectl schema up, which copies the records; "+
				"what the backup brought back of them stays until it is erased by hand")
	default:
		r.ok(check, fmt.Sprintf("%d finished, under the key of database 0", found.Erased), "erasures agree across the databases")
	}
}

// moves warns about a move between databases that has not finished.
func (r *Report) moves(first *postgres.Inspection) {
	const abort = "; `likectl slots move --abort` cancels it"
	switch {
	case first.MovingSlots:
		r.bad(Warn, "slots", "a move of slots is running or was interrupted", "no data is lost; imports and merges are refused until it ends",
			"if it was interrupted, repeat `likectl slots move`"+abort)
	case first.MovingItems:
		r.bad(Warn, "slots", "a move of items and text ids is running or was interrupted", "no data is lost; backups are refused until it ends",
			"if it was interrupted, repeat `likectl slots spread` or `likectl slots move`"+abort)
	}
}
