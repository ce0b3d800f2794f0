package inprocess

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"likectl/pkg/config/defaults"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

const trustedProxiesKey = "limits.trusted_proxies"

// inherit gives the options the recorded settings that they lack. It fails for a setting that has no option.
func inherit(o Options, p profile.Profile) (Options, error) {
	if keys := serverOnly(p); len(keys) > 0 {
		return o, likes.Errorf(likes.ErrInvalid, "the database is served with %s, which only the likectl binary applies; nothing was changed; "+
			"to do without, start `likectl serve` once with the lines that `likectl doctor` prints", strings.Join(keys, ", "))
	}

	if o.Counters == nil {
		o.Counters = map[string]Counter{}
		for name, c := range p.Counters {
			o.Counters[name] = Counter(c)
		}
	}
	if o.RefuseOwn == nil {
		o.RefuseOwn = namesAmong(o.Counters, p.Policy.RefuseOwn)
	}
	o.Registered = o.Registered || p.Policy.Registered

	if f := p.Features; f != nil {
		if o.ItemTypes == nil {
			o.ItemTypes = f.ItemTypes
		}
		o.Changes = o.Changes || f.Changes
		o.Top = o.Top || f.Top
	}

	var err error
	if proxies, ok := p.Guards[trustedProxiesKey].([]any); ok && o.TrustedProxies == nil {
		o.TrustedProxies, err = defaults.ParseProxies(tables.Map(proxies, func(text any) string { return fmt.Sprint(text) }))
	}
	return o, err
}

// serverOnly returns the keys of the recorded settings that have no option.
func serverOnly(p profile.Profile) []string {
	keys := slices.Sorted(maps.Keys(p.Guards))
	if p.Policy.Authorizer {
		keys = append(keys, "visibility.authorizer")
	}
	return slices.DeleteFunc(keys, func(key string) bool { return key == trustedProxiesKey })
}

// namesAmong returns the names of those counters that are built in or configured.
func namesAmong(configured map[string]Counter, counters []likes.Counter) (found []string) {
	names := likes.CounterNames{}
	for name, c := range configured {
		names[profile.Counter(c).Stored()] = name
	}
	for _, c := range counters {
		if !c.IsConfigured() || names[c] != "" {
			found = append(found, names.Name(c))
		}
	}
	return found
}

// checkVotes fails if users have several votes in a new group. A program cannot tell whether its other instances have that
// group too, and so leaves the removal to a server.
func (w *wiring) checkVotes(ctx context.Context, earlier profile.Counters) error {
	groups := writerules.NewGroups(w.profile.Counters.Groups())
	if maps.EqualFunc(groups, writerules.NewGroups(earlier.Groups()), slices.Equal) {
		return nil
	}

	conflicts := writerules.Conflicts{Writer: &writerules.Writer{Groups: groups, Edges: w.Store}, Walker: w.Store}
	extra, err := conflicts.Resolve(ctx, nil, true, func(context.Context, int) error { return nil })
	if err != nil || extra == 0 {
		return err
	}
	return likes.Errorf(likes.ErrInvalid, "a new group has %d votes beside a later one of the same user; nothing was changed; "+
		"to remove them, start `likectl serve` once with these counters, and run `likectl reconcile --all`", extra)
}
