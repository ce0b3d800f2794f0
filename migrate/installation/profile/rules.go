package profile

import (
	"cmp"
	"context"
	"time"

	"likectl/pkg/config"
	"likectl/pkg/ids"
	stored "likectl/pkg/store/profile"
	"likectl/pkg/store/tables"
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

// durations maps each duration of a policy to its place in a configuration.
func durations(p *stored.Policy, cfg *config.Config) map[*time.Duration]*time.Duration {
	return map[*time.Duration]*time.Duration{
		&p.VisibilityCache: &cfg.Visibility.Cache, &p.EventRetention: &cfg.Events.Retention,
		&p.LogRetention: &cfg.Erase.LogRetention, &p.BackupRetention: &cfg.Erase.BackupRetention,
	}
}

// PolicyOf returns the configured policy.
func PolicyOf(cfg config.Config) stored.Policy {
	p := stored.Policy{
		OwnerLikers: tables.Map(cfg.Likers.Owner, cfg.Counters.Set), ServiceLikers: tables.Map(cfg.Likers.Service, cfg.Counters.Set),
		PrivateOwners: cfg.Top.PrivateOwners,
		Registered:    cfg.Items.Registered, Authorizer: cfg.Visibility.Authorizer.URL != "", RefuseOwn: tables.Map(cfg.Items.RefuseOwn, cfg.Counters.Set),
	}
	defaults := durations(&p, new(config.Default()))
	for recorded, configured := range durations(&p, &cfg) {
		if *configured != *defaults[recorded] {
			*recorded = *configured
		}
	}
	return p
}

// Complete returns a command's configuration with the recorded counters and policy that it lacks.
func (p Profile) Complete(cfg config.Config) config.Config {
	policy := PolicyOf(cfg).Or(p.Policy)
	cfg.Counters = configCounters(cfg.Counters.Recorded().Or(p.Counters.Recorded()))
	name := cfg.Counters.Names().Name
	cfg.Likers.Owner, cfg.Likers.Service = tables.Map(policy.OwnerLikers, name), tables.Map(policy.ServiceLikers, name)
	cfg.Top.PrivateOwners = policy.PrivateOwners
	cfg.Items.Registered, cfg.Items.RefuseOwn = policy.Registered, tables.Map(policy.RefuseOwn, name)
	for recorded, configured := range durations(&policy, &cfg) {
		*configured = cmp.Or(*recorded, *configured)
	}
	return cfg
}

// RecordRules records the rules under which a command fills the store. Once a server has recorded its rules, a
// command can only add to them.
func (d *Databases) RecordRules(ctx context.Context, text ids.Text, counters stored.Counters, policy stored.Policy) error {
	if err := d.syncViews(ctx, text); err != nil {
		return err
	}
	return stored.Edit(ctx, d.Tables()[0], func(p *stored.Profile) {
		if p.IDs = text; p.Tier == 0 {
			p.Counters, p.Policy = counters.Or(p.Counters), policy.Or(p.Policy)
		} else {
			p.Counters, p.Policy = p.Counters.Or(counters), p.Policy.Or(policy)
		}
	})
}
