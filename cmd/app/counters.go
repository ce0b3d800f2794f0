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
	var added []tables.Row
	for name, c := range cfg.Counters {
		row := tables.Row{N: [9]int64{int64(c.Stored())}, Bytes: name}
		for _, other := range stored {
			if was := likes.Counter(other.N[0]); other != row && (other.Bytes == name || was.ID() == c.ID) { //nolint:gosec // as it was stored
				return cli.Usagef("counters.%s contradicts the store, where %s is a %s with the id %d; nothing was changed; "+
					"keep a counter's name, id and kind, and give a new one a name and an id that were never used",
					name, other.Bytes, map[bool]string{true: "set", false: "tally"}[was.IsSet()], was.ID())
			}
		}
		if !slices.Contains(stored, row) {
			added = append(added, row)
		}
	}
	for _, row := range stored {
		likes.DeclareCounter(likes.Counter(row.N[0]), row.Bytes) //nolint:gosec // as it was stored
	}
	if !register || len(added) == 0 {
		return nil
	}
	return db.Write(ctx, tables.Batch{Table: tables.CounterTypes, Put: added})
}

func apiCounters(cfg config.Config) (all []httpapi.Counter) {
	for _, name := range slices.Sorted(maps.Keys(cfg.Counters)) {
		c := cfg.Counters[name]
		all = append(all, httpapi.Counter{Name: name, Counter: c.Stored(), Group: c.Group})
	}
	return all
}
