package config

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// This file compares a configuration with the settings that a store has recorded.

// The store never records these URLs, which may hold a secret, but only that they are set.
const (
	authorizerKey = "visibility.authorizer.url"
	scorerKey     = "abuse.scorer.url"
	unrecordedURL = "YOUR-URL"
)

// These keys name counters.
const (
	ownerLikersKey   = "likers.owner"
	serviceLikersKey = "likers.service"
	refuseOwnKey     = "items.refuse_own"
)

func isURL(key string) bool    { return oneOf(key, authorizerKey, scorerKey) }
func isLikers(key string) bool { return oneOf(key, ownerLikersKey, serviceLikersKey) }

// isDemoCounter reports whether a counter comes and goes with the demo's flag.
func isDemoCounter[T any](name string, _ T) bool { return strings.HasPrefix(name, "demo-") }

// guardKeys returns the keys of the limits and the checks against abuse. Only API servers use them.
func guardKeys() []string {
	rates := tables.Map(new(Limits).buckets(), func(b bucket) string { return "limits." + b.name })
	return append(rates,
		"abuse.velocity.user_owner", "abuse.velocity.item", "abuse.velocity.ip", "abuse.velocity.device", "abuse.reputation.file",
		scorerKey, "abuse.scorer.on_error", "abuse.batch", "abuse.device_header", "limits.trusted_proxies")
}

// recordedKeys returns the keys whose values a store records.
func recordedKeys() []string {
	keys := guardKeys()
	keys = slices.AppendSeq(keys, maps.Keys(new(Config).keysThatAre(rule)))
	keys = slices.AppendSeq(keys, maps.Keys(new(Config).keysThatAre(schema)))
	slices.Sort(keys)
	return keys
}

// spelledOut returns the recorded keys that a flag, a variable or the file sets.
func spelledOut(isSet func(key string) bool) (keys []string) {
	for _, key := range recordedKeys() {
		if isSet(key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// settings returns the given keys as a file would have them.
func (c Config) settings(keys []string) written {
	w := written{}
	walk(reflect.ValueOf(c), "", func(key string, value reflect.Value) {
		if slices.Contains(keys, key) {
			w[key] = asWritten(key, value.Interface())
		}
	})
	return w
}

// asWritten converts a value to plain data without secrets. An empty list is never nil, so that results can be compared.
func asWritten(key string, value any) any {
	switch v := value.(type) {
	case string:
		if v != "" && isURL(key) {
			return unrecordedURL
		}
	case time.Duration:
		return v.String()
	case []string:
		return append([]string{}, v...)
	case []Limit:
		list := []any{}
		for _, l := range v {
			entry := map[string]any{"limit": l.Limit, "window": l.Window.String()}
			if l.Burst > 0 {
				entry["burst"] = l.Burst
			}
			list = append(list, entry)
		}
		return list
	case Counters:
		counters := map[string]any{}
		text, _ := json.Marshal(v.Recorded()) // plain data, with the names that a file has
		_ = json.Unmarshal(text, &counters)
		maps.DeleteFunc(counters, isDemoCounter)
		return counters
	}
	return value
}

// customized returns those of the given keys that differ from their defaults.
func (c Config) customized(keys []string) written {
	w := c.settings(keys)
	defaults := Default().settings(keys)
	maps.DeleteFunc(w, func(key string, value any) bool { return reflect.DeepEqual(value, defaults[key]) })
	return w
}

// States reports whether c has a value of its own for a key that stores record, even if that is the default.
func (c Config) States(key string) bool {
	return slices.Contains(c.spelled, key) || len(c.customized([]string{key})) > 0
}

// dropped returns the recorded settings that c has at their defaults.
func (c Config) dropped(recorded profile.Rules) written {
	recorded.Counters = recorded.Counters.Or(c.Counters.Recorded()) // a rule may name a counter that was left out for a while
	was := Default().WithRules(recorded)
	w := was.customized(recordedKeys())
	maps.Copy(w, recorded.Guards)
	if recorded.Policy.Authorizer {
		w[authorizerKey] = unrecordedURL
	}

	// Some settings are replaced by others.
	named := slices.Concat(c.Likers.Everyone, c.Likers.Owner, c.Likers.Service)
	for key, counters := range map[string][]string{ownerLikersKey: was.Likers.Owner, serviceLikersKey: was.Likers.Service} {
		if !slices.ContainsFunc(counters, func(name string) bool { return !slices.Contains(named, name) }) {
			delete(w, key)
		}
	}
	if c.Visibility.Authorizer.URL != "" {
		delete(w, refuseOwnKey)
	}

	own := c.customized(recordedKeys())
	maps.DeleteFunc(w, func(key string, _ any) bool { return own[key] != nil || !slices.Contains(recordedKeys(), key) })
	return w
}

// Missing returns the keys of the recorded settings that c does not state.
func (c Config) Missing(recorded profile.Rules) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.dropped(recorded))), c.States)
}

// Lifts returns the keys with which c turns off or loosens recorded settings.
func (c Config) Lifts(recorded profile.Rules) []string {
	closed, _ := c.keepClosed(recorded)
	keys := closed.Policy().Lifts(c.asRecorded(recorded).Policy())
	for key := range c.dropped(recorded) {
		if !isLikers(key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return !isLikers(key) && !c.States(key) })
}
