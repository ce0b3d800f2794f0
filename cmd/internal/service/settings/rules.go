package settings

import (
	"context"

	"likectl/pkg/config"
	"likectl/pkg/ids"
	stored "likectl/pkg/store/sqlstore/profile"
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

// RecordRules records the rules under which a command fills the store. A store that has rules takes only new counters.
func (d *Databases) RecordRules(ctx context.Context, text ids.Text, counters stored.Counters, policy stored.Policy) error {
	before, err := stored.Read(ctx, d.Tables()[0])
	if err != nil {
		return err
	}
	spellings := ItemTypes(*d.Config)
	if before.Tier != 0 {
		spellings = nil
	}
	if err := d.syncViews(ctx, text, spellings); err != nil {
		return err
	}
	return stored.Edit(ctx, d.Tables()[0], func(p *stored.Profile) {
		p.IDs = text
		if p.HasRules() {
			p.Counters = p.Counters.WithNew(counters, nil)
		} else {
			p.Counters, p.Policy = counters, policy
			p.Guards = d.Config.Rules().Guards
		}
	})
}
