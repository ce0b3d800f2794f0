package config

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"reflect"
	"strings"

	"github.com/spf13/viper"

	"likectl/pkg/store/profile"
)

// Rules returns the settings that a store records for its API servers.
func (c Config) Rules() profile.Rules {
	features := profile.Features{Changes: c.Changes.Enabled, Top: c.Top.Enabled, LatestLikers: c.Lists.LatestLikers}
	if !maps.Equal(c.Items.Types, Default().Items.Types) {
		features.ItemTypes = c.Items.Types
	}
	return profile.Rules{IDs: c.IDs.Text(), Counters: c.Counters.Recorded(), Policy: c.Policy(), Features: &features}
}

// RulesOr returns the rules of c together with the recorded ones that c lacks.
func (c Config) RulesOr(recorded profile.Rules) profile.Rules {
	if f := recorded.Features; f != nil && len(f.ItemTypes) == 0 {
		recorded.Features = new(*f)
		recorded.Features.ItemTypes = Default().Items.Types
	}
	return c.Rules().Or(recorded)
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
func (c Config) WithVariablesOf(own Config) Config {
	for _, tag := range []string{rule, schema} {
		given := own.keysThatAre(tag)
		for key, value := range c.keysThatAre(tag) {
			isFeature := value.Kind() == reflect.Bool && !strings.HasPrefix(key, "ids.") // the data fixes the ids
			if hasVariable(key) && (tag == rule || isFeature) {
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
	written := map[string]any{"likers.everyone": v.Get("likers.everyone")}
	for key := range keys {
		if v.InConfig(key) {
			written[key] = v.Get(key)
		}
	}
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, written))) // fmt sorts the keys of maps
}
