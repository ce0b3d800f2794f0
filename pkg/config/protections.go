package config

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// This file compares a configuration with the settings that a store has recorded. A server must state each of them.

// The store never records these URLs, which may hold a secret, but only that they are set.
const (
	authorizerKey = "visibility.authorizer.url"
	scorerKey     = "abuse.scorer.url"
	unrecordedURL = "YOUR-URL"
)

// guardKeys returns the keys of the limits and the checks against abuse. Only API servers use them.
func guardKeys() []string {
	rates := tables.Map(new(Limits).buckets(), func(b bucket) string { return "limits." + b.name })
	return append(rates,
		"abuse.velocity.user_owner", "abuse.velocity.item", "abuse.velocity.ip", "abuse.velocity.device", "abuse.reputation.file",
		scorerKey, "abuse.scorer.on_error", "abuse.batch", "abuse.device_header", "limits.trusted_proxies")
}

// recordedKeys returns the keys that a server must state once its store has a value for them. The normalization of ids
// is not among them, because the store alone decides on it.
func recordedKeys() []string {
	keys := guardKeys()
	keys = slices.AppendSeq(keys, maps.Keys(new(Config).keysThatAre(rule)))
	keys = slices.AppendSeq(keys, maps.Keys(new(Config).keysThatAre(schema)))
	keys = slices.DeleteFunc(keys, func(key string) bool { return oneOf(key, "ids.nfc", "ids.lowercase_uuids") })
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
		if v != "" && oneOf(key, authorizerKey, scorerKey) {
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
		// The demo's counters come and go with its flag.
		maps.DeleteFunc(counters, func(name string, _ any) bool { return strings.HasPrefix(name, "demo-") })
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
	was := Default().WithRules(recorded)
	w := was.customized(recordedKeys())
	maps.Copy(w, recorded.Guards)
	if recorded.Policy.Authorizer {
		w[authorizerKey] = unrecordedURL
	}

	// Some settings are replaced by others.
	named := slices.Concat(c.Likers.Everyone, c.Likers.Owner, c.Likers.Service)
	for key, counters := range map[string][]string{"likers.owner": was.Likers.Owner, "likers.service": was.Likers.Service} {
		if !slices.ContainsFunc(counters, func(name string) bool { return !slices.Contains(named, name) }) {
			delete(w, key)
		}
	}
	if c.Visibility.Authorizer.URL != "" {
		delete(w, "items.refuse_own")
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
	keys := slices.AppendSeq(c.Policy().Lifts(recorded.Policy), maps.Keys(c.dropped(recorded)))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return !c.States(key) })
}

// RequireRecorded fails if c lacks recorded settings, and lists the lines to add. holder names what has recorded them.
func (c Config) RequireRecorded(recorded profile.Rules, holder string) error {
	missing := c.Missing(recorded)
	if !slices.ContainsFunc(missing, func(key string) bool { return !strings.HasPrefix(key, "ids.") }) {
		return nil // an empty store may change its ids, so they have a check of their own
	}

	w := c.dropped(recorded)
	maps.DeleteFunc(w, func(key string, _ any) bool { return !slices.Contains(missing, key) })
	lines, err := w.encode(nil)
	if err != nil {
		return err
	}

	advice := "Give the service's file with -c, set the variables of these keys, or put these lines into a new file"
	if c.file != "" {
		advice = "Add these lines to " + c.file + ", within its own sections where it has them"
	} else if c.Postgres.DSN == "" {
		lines = append([]byte("embedded: true\n"), lines...)
	}
	return usageerr.Errorf("%s has settings that this configuration lacks: %s; nothing was changed.\n"+
		"%s.\nTo turn a setting off, give it another value, such as false or [].\n\n%s",
		holder, strings.Join(missing, ", "), advice, strings.TrimSpace(string(lines)))
}
