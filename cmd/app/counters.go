package app

import (
	"context"
	"slices"

	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/pkg/httpapi"
	"likectl/pkg/likes"
	"likectl/pkg/store/tables"
)

// checkCounters refuses configured counters that contradict those of the store. If register is set, it
// adds the new ones.
func (t *Tier) checkCounters(ctx context.Context, cfg config.Config, register bool) error {
	db := t.tables()[0]
	stored, err := db.Scan(ctx, tables.CounterTypes, nil, tables.Page)
	if err != nil {
		return err
	}
	added, err := NewCounters(cfg, stored, "the store")
	if err != nil {
		return err
	}
	names := likes.CounterNames{}
	for _, row := range slices.Concat(stored, added) {
		names[likes.Counter(row.N[0])] = row.Bytes
		likes.DeclareCounter(likes.Counter(row.N[0]), row.Bytes) // for logs and error messages
	}
	t.counters.Store(&names)
	if !register || len(added) == 0 {
		return nil
	}
	return db.Write(ctx, tables.Batch{Table: tables.CounterTypes, Put: added})
}

// Counters returns the service's counters, including those that have left the configuration.
func (t *Tier) Counters() likes.CounterNames { return *t.counters.Load() }

// NewCounters returns the configured counters that a store or backup does not have yet, including renamed ones. It
// rejects counters that conflict with stored ones.
func NewCounters(cfg config.Config, stored []tables.Row, where string) (added []tables.Row, err error) {
	for name, c := range cfg.Counters {
		row := tables.Row{N: [9]int64{int64(c.Stored())}, Bytes: name}
		for _, other := range stored {
			switch was := likes.Counter(other.N[0]); {
			case other == row, was == c.Stored() && likes.FoldCounterName(other.Bytes) == likes.FoldCounterName(c.RenamedFrom):
			case was == c.Stored():
				return nil, cli.Usagef("counters.%s contradicts %s, where the id %d is %s; nothing was changed; "+
					"to rename that counter add renamed_from: %[4]q, and give a new counter an id that was never used", name, where, c.ID, other.Bytes)
			case other.Bytes == name, was.ID() == c.ID:
				return nil, cli.Usagef("counters.%s contradicts %s, where %s is a %s with the id %d; nothing was changed; "+
					"keep a counter's id and kind, and give a new one a name and an id that were never used",
					name, where, other.Bytes, map[bool]string{true: "set", false: "tally"}[was.IsSet()], was.ID())
			}
		}
		if c.Stored().IsConfigured() && !slices.Contains(stored, row) {
			added = append(added, row)
		}
	}
	return added, nil
}

// apiCounters leaves out the tallies of starting totals, so that no request can add to them.
func apiCounters(cfg config.Config) (all []httpapi.Counter) {
	starts := map[string]likes.Counter{}
	names := make([]string, 0, len(cfg.Counters))
	for name, c := range cfg.Counters {
		if c.AddsTo != "" {
			name, starts[c.AddsTo] = c.AddsTo, c.Stored()
		}
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		c := cfg.Counters[name] // zero for likes or saves
		counter, _ := cfg.Counters.Names().Parse(name)
		all = append(all, httpapi.Counter{Name: name, Counter: counter, Group: c.Group, Weight: c.Weight, StartingTotals: starts[name]})
	}
	return all
}
