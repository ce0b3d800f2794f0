package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/profile"
)

// Counters are the configured counters by name.
type Counters map[string]Counter

// Counter declares a custom counter. An entry named "likes" or "saves" instead adds that built-in counter to a group
// of mutually exclusive reactions.
type Counter struct {
	ID          int    `json:"id"                     mapstructure:"id"           doc:"5 to 63; never renumber"`
	Kind        string `json:"kind"                   mapstructure:"kind"         doc:"set: once per user, like likes; tally: once per event, like views"`
	Group       string `json:"group,omitempty"        mapstructure:"group"        doc:"a user has at most one of the sets with the same group on an item"`
	Weight      int    `json:"weight,omitempty"       mapstructure:"weight"       doc:"what each user adds to the score of the group, -100 to 100"`
	RenamedFrom string `json:"renamed_from,omitempty" mapstructure:"renamed_from" doc:"the name that the store may still have for this id"`
	AddsTo      string `json:"adds_to,omitempty"      mapstructure:"adds_to"      doc:"the set whose imported starting totals this tally holds"`
	Score       string `json:"score,omitempty"        mapstructure:"score"        doc:"the score that the weight adds to, instead of the group's; its sets need not exclude each other"`
}

// Stored returns the number under which the counter is stored.
func (c Counter) Stored() likes.Counter { return profile.Counter(c).Stored() }

// Names maps the stored number of each custom counter to its name.
func (cs Counters) Names() likes.CounterNames {
	names := likes.CounterNames{}
	for name, c := range cs {
		if c.Stored().IsConfigured() {
			names[c.Stored()] = name
		}
	}
	return names
}

// Declare registers the names of these counters for the whole process; see [likes.DeclareCounter].
func (cs Counters) Declare() {
	for name, c := range cs {
		likes.DeclareCounter(c.Stored(), name)
	}
}

// String lists the counters on one line.
func (cs Counters) String() string {
	names := slices.Sorted(maps.Keys(cs))
	for i, name := range names {
		c := cs[name]
		names[i] = strings.TrimSuffix(fmt.Sprintf("%s=%d,%s,%s", name, c.ID, c.Kind, c.Group), ",")
		if c.Weight != 0 {
			names[i] += fmt.Sprintf(",weight:%d", c.Weight)
		}
		if c.Score != "" {
			names[i] += ",score:" + c.Score
		}
		if c.AddsTo != "" {
			names[i] += ",adds_to:" + c.AddsTo
		}
	}
	return strings.Join(names, " ")
}

// Recorded returns the counters in the form in which a store records them.
func (cs Counters) Recorded() profile.Counters {
	all := profile.Counters{}
	for name, c := range cs {
		all[name] = profile.Counter(c)
	}
	return all
}
