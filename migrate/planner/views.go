package planner

import (
	"context"
	"strings"

	"likectl/pkg/config/doctor"
)

// checkViews reports a move that ends the SQL views. It fails the plan if the database has objects that would break with them.
func (p planner) checkViews(ctx context.Context) error {
	from, to := p.Route[0], p.Route[len(p.Route)-1]
	keepsViews := !to.Needs().Log && from.Embedded == to.Embedded
	if from.Needs().Log || keepsViews {
		return nil
	}
	dependents, err := p.t.Stores.Databases[0].ViewDependents(ctx)
	if err != nil {
		return err
	}

	const check, replacement = "SQL views", "docs/queries.md#a-count-column-at-any-tier"
	found := "these depend on likectl's views: " + strings.Join(dependents, ", ")
	switch {
	case len(dependents) > 0 && to.Needs().Log:
		p.Fail(check, found, "they would fail, because likectl's views work only at tiers 1 and 2",
			"drop them, or let them read a count column of your own: "+replacement)
	case len(dependents) > 0:
		p.Fail(check, found, "they would fail, because the migration takes this database out of service",
			"drop them, and create them in the new database afterwards")
	case to.Needs().Log && !from.Embedded: // an embedded tier 3 is only for trying it
		p.Findings = append(p.Findings, doctor.Finding{
			Check: check,
			State: doctor.Warn,
			Found: "likectl_counts, likectl_likes and likectl_items work only at tiers 1 and 2",
			Means: "queries that read them fail once the move to tier 3 has finished",
			Do:    "if your application has any, first give it a count column: " + replacement,
		})
	}
	return nil
}
