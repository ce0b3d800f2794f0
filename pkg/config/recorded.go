package config

import (
	"cmp"
	"maps"

	"likectl/pkg/store/sqlstore/profile"
)

// Rules returns the settings that a store records for its API servers.
func (c Config) Rules() profile.Rules {
	features := profile.Features{Changes: c.Changes.Enabled, ChangeRetention: c.Changes.Retention, Top: c.Top.Enabled}
	if !maps.Equal(c.Items.Types, Default().Items.Types) {
		features.ItemTypes = c.Items.Types
	}
	return profile.Rules{
		IDs: c.IDs.Text(), Counters: c.Counters.Recorded(), Policy: c.Policy(), Features: &features,
		Guards: profile.Guards(c.customized(guardKeys())),
	}
}

// WithRules returns c with the given rules instead of its own. It keeps its guards, and its features if r has none.
// It can remove an authorizer but not add one, because rules have no URL.
func (c Config) WithRules(r profile.Rules) Config {
	kinds := map[bool]string{false: integerIDs, true: textIDs}
	c.IDs = IDs{Users: kinds[r.IDs.Users], Items: kinds[r.IDs.Items], NFC: r.IDs.NFC, LowercaseUUIDs: r.IDs.LowercaseUUIDs}
	c.Counters = Counters{}
	for name, counter := range r.Counters {
		c.Counters[name] = Counter(counter)
	}
	if f := r.Features; f != nil {
		c.Changes.Enabled, c.Top.Enabled = f.Changes, f.Top
		c.Changes.Retention = cmp.Or(f.ChangeRetention, c.Changes.Retention)
		if len(f.ItemTypes) > 0 {
			c.Items.Types = f.ItemTypes
		}
	}
	authorizer, defaults := c.Visibility.Authorizer, new(Default()).keysThatAre(rule)
	for key, value := range c.keysThatAre(rule) {
		value.Set(defaults[key])
	}
	if r.Policy.Authorizer {
		c.Visibility.Authorizer = authorizer
	}
	return c.WithPolicy(r.Policy)
}
