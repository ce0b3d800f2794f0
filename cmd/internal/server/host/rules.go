package host

import (
	"context"

	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/store/sqlstore/profile"
)

// withRules gives a side's configuration the rules of this process, and the target's if the side is the destination.
func (h *Host) withRules(cfg config.Config, r *migrate.Record, side migrate.Side) (config.Config, error) {
	cfg.Visibility.Authorizer = h.base.Visibility.Authorizer
	cfg = cfg.WithRules(h.base.Rules())
	if !r.IsDestination(side) {
		return cfg, nil
	}
	return planner.WithTargetRules(cfg, r, h.Config.Has(config.RoleAPI))
}

// commitRules makes the target's restrictions the service's own, once no rollback is possible.
func (h *Host) commitRules(ctx context.Context, r *migrate.Record, serving *service.Assembly) error {
	if !r.Committed() {
		return nil
	}
	h.base = serving.Config
	if !r.Active() { // a server may have lifted them since
		return nil
	}
	return profile.Edit(ctx, serving.Databases.Tables()[0], func(p *profile.Profile) { p.Policy = p.Policy.Or(planner.AddedPolicy(r)) })
}
