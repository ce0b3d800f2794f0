package profile

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// Counters are the configured counters by name.
type Counters map[string]Counter

// Counter is the definition of a counter. config.Counter documents the fields.
type Counter struct {
	ID          int    `json:"id"`
	Kind        string `json:"kind"`
	Group       string `json:"group,omitempty"`
	Weight      int    `json:"weight,omitempty"`
	RenamedFrom string `json:"renamed_from,omitempty"`
	AddsTo      string `json:"adds_to,omitempty"`
	Score       string `json:"score,omitempty"`
}

// Stored returns the number under which the counter is stored.
func (c Counter) Stored() likes.Counter {
	if c.ID == int(likes.Likes) || c.ID == int(likes.Saves) {
		return likes.Counter(c.ID)
	}
	return likes.ConfiguredCounter(c.ID, c.Kind == "tally")
}

var builtInSets = map[string]likes.Counter{"likes": likes.Likes, "saves": likes.Saves}

// Set returns the built-in or configured set with the given name, or 0.
func (cs Counters) Set(name string) likes.Counter {
	if c, ok := cs[name]; ok && c.Stored().IsSet() {
		return c.Stored()
	}
	return builtInSets[name]
}

// Groups maps each counter to the name of its exclusive group, if any.
func (cs Counters) Groups() map[likes.Counter]string {
	groups := map[likes.Counter]string{}
	for _, c := range cs {
		groups[c.Stored()] = c.Group
	}
	return groups
}

// Or returns the counters of cs, and those of other whose ids and names cs does not use. Fields that a counter of cs
// leaves empty come from other, except that a new score replaces a group.
func (cs Counters) Or(other Counters) Counters {
	all := other.namedAs(cs)
	for name, c := range cs {
		if o := all[name]; o.Stored() == c.Stored() {
			c.AddsTo = cmp.Or(c.AddsTo, o.AddsTo)
			if c.Score == "" || o.Score != "" {
				c.Group = cmp.Or(c.Group, o.Group)
			}
			if c.Weight == 0 && c.Score == "" && (o.Score != "" || c.Group == o.Group) {
				c.Weight, c.Score = o.Weight, o.Score
			}
		}
		all[name] = c
	}
	return all
}

// With returns the recorded counters cs with the other counters of a file. The file may rename a counter, but cannot change
// its rules. If it gives a name another id or kind, that stays in the result for [Counters.Check] to refuse.
func (cs Counters) With(file Counters) Counters {
	all := cs.namedAs(file)
	for name, c := range file {
		if kept, ok := all[name]; ok && kept.Stored() == c.Stored() {
			kept.RenamedFrom = c.RenamedFrom
			c = kept
		}
		all[name] = c
	}
	return all
}

func (cs Counters) namedAs(other Counters) Counters {
	names := likes.CounterNames{}
	for name, c := range other {
		names[c.Stored()] = name
	}
	return cs.renamed(names)
}

// renamed returns a copy in which the given counters have the given names.
func (cs Counters) renamed(names likes.CounterNames) Counters {
	all := Counters{}
	for name, c := range cs {
		c.AddsTo = cmp.Or(names[cs.Set(c.AddsTo)], c.AddsTo)
		all[cmp.Or(names[c.Stored()], name)] = c
	}
	return all
}

// Check refuses counters that contradict those of the store. If register is set, it stores the new ones. It returns the
// names of all counters, including stored ones that cs lacks.
func (cs Counters) Check(ctx context.Context, db tables.Store, register bool) (likes.CounterNames, error) {
	stored, err := db.Scan(ctx, tables.CounterTypes, nil, tables.Page)
	if err != nil {
		return nil, err
	}
	added, err := cs.New(stored, "the store")
	if err != nil {
		return nil, err
	}
	names := likes.CounterNames{}
	for _, row := range slices.Concat(stored, added) {
		names[likes.Counter(row.N[0])] = row.Bytes
		likes.DeclareCounter(likes.Counter(row.N[0]), row.Bytes) // this lets logs and error messages name the counter
	}
	if register && len(added) > 0 {
		err = db.Write(ctx, tables.Batch{Table: tables.CounterTypes, Put: added})
	}
	return names, err
}

// New returns the counters that a store or backup does not have yet, including renamed ones. It
// rejects counters that conflict with stored ones.
func (cs Counters) New(stored []tables.Row, where string) (added []tables.Row, err error) {
	for name, c := range cs {
		row := tables.Row{N: [9]int64{int64(c.Stored())}, Bytes: name}
		for _, other := range stored {
			switch was := likes.Counter(other.N[0]); {
			case other == row, was == c.Stored() && likes.FoldCounterName(other.Bytes) == likes.FoldCounterName(c.RenamedFrom):
			case was == c.Stored():
				return nil, usageerr.Errorf("counters.%s contradicts %s, where the id %d is %s; nothing was changed; "+
					"to rename that counter add renamed_from: %[4]q, and give a new counter an id that was never used", name, where, c.ID, other.Bytes)
			case other.Bytes == name, was.ID() == c.ID:
				return nil, usageerr.Errorf("counters.%s contradicts %s, where %s is a %s with the id %d; nothing was changed; "+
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
