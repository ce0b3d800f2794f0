package app

import (
	"context"
	"maps"
	"slices"

	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/pkg/httpapi"
	"likectl/pkg/likes"
	"likectl/pkg/store/tables"
)

// checkCounters refuses configured counters that contradict those of the store, and with register
// adds the new ones. It declares the store's, so that an erasure also covers a counter that has
// left the configuration.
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
	for _, row := range stored {
		likes.DeclareCounter(likes.Counter(row.N[0]), row.Bytes) //nolint:gosec // as it was stored
	}
	if !register || len(added) == 0 {
		return nil
	}
	return db.Write(ctx, tables.Batch{Table: tables.CounterTypes, Put: added})
}

// NewCounters returns the configured counters that are not among the rows of a store or a backup.
// It refuses those that contradict a row.
func NewCounters(cfg config.Config, stored []tables.Row, where string) (added []tables.Row, err error) {
	for name, c := range cfg.Counters {
		row := tables.Row{N: [9]int64{int64(c.Stored())}, Bytes: name}
		for _, other := range stored {
			if was := likes.Counter(other.N[0]); other != row && (other.Bytes == name || was.ID() == c.ID) { //nolint:gosec // as it was stored
				return nil, cli.Usagef("counters.%s contradicts %s, where %s is a %s with the id %d; nothing was changed; "+
					"keep a counter's name, id and kind, and give a new one a name and an id that were never used",
					name, where, other.Bytes, map[bool]string{true: "set", false: "tally"}[was.IsSet()], was.ID())
			}
		}
		if !slices.Contains(stored, row) {
			added = append(added, row)
		}
	}
	return added, nil
}

func apiCounters(cfg config.Config) (all []httpapi.Counter) {
	for _, name := range slices.Sorted(maps.Keys(cfg.Counters)) {
		c := cfg.Counters[name]
		all = append(all, httpapi.Counter{Name: name, Counter: c.Stored(), Group: c.Group})
	}
	return all
}
