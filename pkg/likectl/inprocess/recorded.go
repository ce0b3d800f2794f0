package inprocess

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"likectl/pkg/config/defaults"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// requireRecorded fails if the options lack a setting that the database has recorded.
func requireRecorded(o Options, p profile.Profile) error {
	if keys := serverOnly(p); len(keys) > 0 {
		return likes.Errorf(likes.ErrInvalid, "the database is served with %s, which only the likectl binary applies; nothing was changed; "+
			"to do without, start `likectl serve` once with the default values", strings.Join(keys, ", "))
	}
	if lines := missingOptions(o, p); len(lines) > 0 {
		return likes.Errorf(likes.ErrInvalid, "the database has settings that the options lack; nothing was changed. "+
			"To turn one off, give it an empty list or map, or start `likectl serve` once with its key set to false. Otherwise add:\n\t%s,",
			strings.Join(lines, ",\n\t"))
	}
	return nil
}

const trustedProxiesKey = "limits.trusted_proxies"

// serverOnly returns the keys of the recorded settings that have no option.
func serverOnly(p profile.Profile) []string {
	keys := slices.Sorted(maps.Keys(p.Guards))
	if p.Policy.Authorizer {
		keys = append(keys, "visibility.authorizer")
	}
	return slices.DeleteFunc(keys, func(key string) bool { return key == trustedProxiesKey })
}

// missingOptions returns the recorded settings that the options lack, as fields of a Go literal.
func missingOptions(o Options, p profile.Profile) (lines []string) {
	require := func(missing bool, option string, value any) {
		if missing {
			lines = append(lines, fmt.Sprintf("%s: %#v", option, value))
		}
	}

	counters := map[string]Counter{}
	names := likes.CounterNames{}
	for name, c := range p.Counters {
		counters[name] = Counter(c)
		names[c.Stored()] = name
	}
	require(o.Counters == nil && len(counters) > 0, "Counters", counters)

	isLeftOut := func(c likes.Counter) bool { return c.IsConfigured() && names[c] == "" }
	refuseOwn := slices.DeleteFunc(slices.Clone(p.Policy.RefuseOwn), isLeftOut)
	require(o.RefuseOwn == nil && len(refuseOwn) > 0, "RefuseOwn", tables.Map(refuseOwn, names.Name))
	require(p.Policy.Registered && !o.Registered, "Registered", true)

	if f := p.Features; f != nil {
		hasTypes := len(f.ItemTypes) > 0 && !maps.Equal(f.ItemTypes, defaults.ItemTypes())
		require(hasTypes && o.ItemTypes == nil, "ItemTypes", f.ItemTypes)
		require(f.Changes && !o.Changes, "Changes", true)
		require(f.Top && !o.Top, "Top", true)
	}
	if proxies, ok := p.Guards[trustedProxiesKey]; ok && o.TrustedProxies == nil {
		lines = append(lines, fmt.Sprintf("TrustedProxies: []netip.Prefix{ /* %v */ }", proxies))
	}
	return lines
}
