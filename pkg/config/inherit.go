package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/go-viper/mapstructure/v2"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// A key that a configuration lacks keeps the value that its store has recorded.

// Inherit returns c with the recorded settings that it lacks, and their keys. The result states them. It leaves out the
// URLs, which are not recorded; see [Config.RequireURLs].
func (c Config) Inherit(recorded profile.Rules) (Config, []string, error) {
	keys := slices.DeleteFunc(c.Missing(recorded), func(key string) bool { return isURL(key) || isLikers(key) })
	if slices.Contains(keys, "counters") {
		c.Counters = Default().WithRules(recorded).Counters
		maps.DeleteFunc(c.Counters, isDemoCounter)
	}

	values := valuesOf(new(c.asRecorded(recorded)))
	own := valuesOf(&c)
	if values[refuseOwnKey].Len() == 0 { // c lacks its counters
		keys = slices.DeleteFunc(keys, func(key string) bool { return key == refuseOwnKey })
	}
	for _, key := range keys {
		guard, isGuard := recorded.Guards[key]
		if !isGuard {
			own[key].Set(values[key])
		} else if err := decodeInto(own[key], guard); err != nil {
			return c, nil, fmt.Errorf("read the recorded value of %s: %w", key, err)
		}
	}

	c, closedKeys := c.keepClosed(recorded)
	keys = slices.Sorted(slices.Values(slices.Concat(keys, closedKeys)))
	if len(keys) == 0 {
		return c, nil, nil
	}

	c.spelled = slices.Concat(c.spelled, keys)
	if err := c.Validate(); err != nil {
		return c, nil, usageerr.Errorf("the configuration contradicts the recorded values of %s; nothing was changed; give those keys values that fit:\n%w",
			strings.Join(keys, ", "), err)
	}
	return c, keys, nil
}

// RulesOver returns the rules that a running server records in place of those of a withdrawn one. Its counters replace
// theirs, since a group deletes reactions. Any other key that it lacks keeps its value.
func (c Config) RulesOver(recorded profile.Rules) (profile.Rules, error) {
	c.spelled = append(slices.Clip(c.spelled), "counters")
	c, _, err := c.Inherit(recorded)
	return c.Rules(), err
}

// keepClosed closes the lists of likers that the store has closed, unless c names their counters.
func (c Config) keepClosed(recorded profile.Rules) (_ Config, keys []string) {
	own := c.Rules()
	closed := own.KeepClosed(recorded, tables.Map(c.Likers.Everyone, c.Counters.Set))
	likers := c.WithPolicy(closed).Likers

	if len(likers.Owner) > len(c.Likers.Owner) {
		c.Likers.Owner = likers.Owner
		keys = append(keys, ownerLikersKey)
	}
	if len(likers.Service) > len(c.Likers.Service) {
		c.Likers.Service = likers.Service
		keys = append(keys, serviceLikersKey)
	}
	return c, keys
}

// asRecorded returns the defaults with a store's rules, as far as they concern the counters of c.
func (c Config) asRecorded(recorded profile.Rules) Config {
	recorded.Counters = c.Counters.Recorded()
	return Default().WithRules(recorded)
}

// valuesOf returns the settable value of each key.
func valuesOf(c *Config) map[string]reflect.Value {
	values := map[string]reflect.Value{}
	walk(reflect.ValueOf(c).Elem(), "", func(key string, value reflect.Value) { values[key] = value })
	return values
}

// decodeInto replaces a key's value by one that [asWritten] has converted.
func decodeInto(target reflect.Value, value any) error {
	target.SetZero()
	decoder, err := mapstructure.NewDecoder(&mapstructure.DecoderConfig{
		Result: target.Addr().Interface(), DecodeHook: mapstructure.StringToTimeDurationHookFunc(),
	})
	if err != nil {
		return err
	}
	return decoder.Decode(value)
}

// Lines returns the values of the given keys as YAML.
func (c Config) Lines(keys []string) string { return c.settings(keys).text() }

// LinesToUndo returns the YAML with which c would not take the given keys from the store. served is what
// [Config.Inherit] has returned with them. The stored likes depend on the kinds of ids and on the item types, which stay.
func (c Config) LinesToUndo(served Config, keys []string) string {
	lines := Default().settings(keys)
	lines.drop("ids", "items.types", "likers")

	named := slices.Concat(c.Likers.Owner, c.Likers.Service)
	closed := slices.DeleteFunc(slices.Concat(served.Likers.Owner, served.Likers.Service), func(name string) bool { return slices.Contains(named, name) })
	if slices.Contains(keys, "counters") { // the line for that key removes them
		closed = slices.DeleteFunc(closed, func(name string) bool { return Counters(nil).Set(name) == 0 })
	}
	if len(closed) > 0 {
		lines["likers.everyone"] = slices.Concat(c.Likers.Everyone, closed)
	}
	return lines.text()
}

// RequireURLs fails if c lacks an external service that the store depends on. holder names what has recorded that.
func (c Config) RequireURLs(recorded profile.Rules, holder string) error {
	lines := written{}
	for _, key := range c.Missing(recorded) {
		if isURL(key) {
			lines[key] = unrecordedURL
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return usageerr.Errorf("%s has settings that this configuration lacks: %s; nothing was changed.\n"+
		"A URL may hold a secret, and is not recorded. Add it to your file as below, or to do without it, write \"\" for one start.\n\n%s",
		holder, strings.Join(slices.Sorted(maps.Keys(lines)), ", "), lines.text())
}
