package app

import (
	"context"

	"likectl/migrate/sides"
	"likectl/pkg/config"
)

// Preflight runs serve's remaining offline checks on a valid configuration, and adds any problems.
func (f *StoreFlags) Preflight(ctx context.Context, e *config.Explained) {
	if len(e.Problems) > 0 {
		return
	}
	tier := f.overrides["tier"]
	if err := sides.CheckBackends(e.Config, f.File != "" || tier != nil && tier.Changed); err != nil {
		e.Problems = append(e.Problems, config.Problem{Key: "tier", Text: err.Error()})
	}
	e.Problems = append(e.Problems, e.Config.Preflight(ctx)...)
}
