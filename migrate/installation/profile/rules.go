package profile

import (
	"context"

	"likectl/pkg/config"
	"likectl/pkg/ids"
	stored "likectl/pkg/store/profile"
)

func configCounters(cs stored.Counters) config.Counters {
	if len(cs) == 0 {
		return nil
	}
	all := config.Counters{}
	for name, c := range cs {
		all[name] = config.Counter(c)
	}
	return all
}

// PolicyOf returns the configured policy.
func PolicyOf(cfg config.Config) stored.Policy { return cfg.Policy() }

// Complete returns a command's configuration with the recorded counters and policy, to which it can only add.
func (p Profile) Complete(cfg config.Config) config.Config {
	policy := p.Policy.Or(cfg.Policy())
	cfg.Counters = configCounters(p.Counters.Recorded().With(cfg.Counters.Recorded()))
	return cfg.WithPolicy(policy)
}

// RecordRules adds the rules under which a command fills the store to the recorded ones.
func (d *Databases) RecordRules(ctx context.Context, text ids.Text, counters stored.Counters, policy stored.Policy) error {
	if err := d.syncViews(ctx, text); err != nil {
		return err
	}
	return stored.Edit(ctx, d.Tables()[0], func(p *stored.Profile) {
		p.IDs, p.Counters, p.Policy = text, p.Counters.With(counters), p.Policy.Or(policy)
	})
}
