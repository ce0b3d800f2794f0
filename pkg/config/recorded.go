package config

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/spf13/viper"

	"likectl/pkg/store/profile"
)

// Rules returns the settings that a store records for its API servers.
func (c Config) Rules() profile.Rules {
	features := profile.Features{
		Changes: c.Changes.Enabled, ChangeRetention: c.Changes.Retention, Top: c.Top.Enabled, LatestLikers: c.Lists.LatestLikers,
	}
	if !maps.Equal(c.Items.Types, Default().Items.Types) {
		features.ItemTypes = c.Items.Types
	}
	return profile.Rules{IDs: c.IDs.Text(), Counters: c.Counters.Recorded(), Policy: c.Policy(), Features: &features}
}

// untilKnown is the retention of a change feed whose own retention was never recorded.
const untilKnown = 3650 * 24 * time.Hour

// RulesOr returns the rules of c together with the recorded ones that c lacks.
func (c Config) RulesOr(recorded profile.Rules) profile.Rules {
	if recorded.Features == nil {
		return c.Rules().Or(recorded)
	}

	f := *recorded.Features
	if len(f.ItemTypes) == 0 {
		f.ItemTypes = Default().Items.Types
	}
	if f.Changes && f.ChangeRetention == 0 && !c.Changes.Enabled {
		f.ChangeRetention = untilKnown
	}
	recorded.Features = &f

	rules := c.Rules().Or(recorded)
	if c.Changes.Retention == Default().Changes.Retention { // the recorded one may be shorter too
		rules.Features.ChangeRetention = cmp.Or(f.ChangeRetention, c.Changes.Retention)
	}
	return rules
}

// KeepingRules marks the configuration of a server that must not lift a recorded rule by leaving it out.
func (c Config) KeepingRules() Config {
	c.keepsRules = true
	return c
}

// KeepsRules reports whether [Config.KeepingRules] has made c.
func (c Config) KeepsRules() bool { return c.keepsRules }

// CompletedBy returns c with the recorded rules that it lacks, except for the kinds of ids. A variable wins over the record.
func (c Config) CompletedBy(recorded profile.Rules) Config {
	rules := c.RulesOr(recorded)
	rules.IDs = c.IDs.Text()
	if hasVariable("counters") {
		rules.Counters = c.Counters.Recorded()
	}
	completed := c.WithRules(rules)
	if hasVariable("items.types") {
		completed.Items.Types = c.Items.Types
	}
	return completed.WithVariablesOf(c)
}

// WithRules returns c with the given rules instead of its own. It keeps its features if r has none. It can remove an
// authorizer but not add one, because rules have no URL.
func (c Config) WithRules(r profile.Rules) Config {
	kinds := map[bool]string{false: integerIDs, true: textIDs}
	c.IDs = IDs{Users: kinds[r.IDs.Users], Items: kinds[r.IDs.Items], NFC: r.IDs.NFC, LowercaseUUIDs: r.IDs.LowercaseUUIDs}
	c.Counters = Counters{}
	for name, counter := range r.Counters {
		c.Counters[name] = Counter(counter)
	}
	if f := r.Features; f != nil {
		c.Changes.Enabled, c.Top.Enabled, c.Lists.LatestLikers = f.Changes, f.Top, f.LatestLikers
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

// WithVariablesOf returns c with the rules and features that own has from environment variables.
func (c Config) WithVariablesOf(own Config) Config { return c.WithKeysOf(own, hasVariable) }

// WithKeysOf returns c with those rules and features of own that the user has set.
func (c Config) WithKeysOf(own Config, isSet func(key string) bool) Config {
	for _, tag := range []string{rule, schema} {
		given := own.keysThatAre(tag)
		for key, value := range c.keysThatAre(tag) {
			isFeature := value.Kind() != reflect.Map && !strings.HasPrefix(key, "ids.") // the data fixes the ids
			if isSet(key) && (tag == rule || isFeature) {
				value.Set(given[key])
			}
		}
	}
	return c.WithPolicy(c.Policy())
}

// RulesDigest identifies the rules that c's file spells out, even at their default values. Other keys, comments and the
// environment do not count. It returns "" if there is no file that can be read again.
func (c Config) RulesDigest() string {
	if info, err := os.Stat(c.file); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	v := viper.NewWithOptions(viper.WithDecoderRegistry(new(fileTree)))
	v.SetConfigFile(c.file)
	v.SetConfigType(formatOf(c.file))
	if err := v.ReadInConfig(); err != nil {
		return ""
	}
	keys := c.keysThatAre(rule)
	maps.Copy(keys, c.keysThatAre(schema))
	// A migration of an earlier release may have stored a digest without these.
	delete(keys, "changes.retention")
	delete(keys, "visibility.stale")

	written := map[string]any{"likers.everyone": v.Get("likers.everyone")}
	for key := range keys {
		if v.InConfig(key) {
			written[key] = v.Get(key)
		}
	}
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, written))) // fmt sorts the keys of maps
}
