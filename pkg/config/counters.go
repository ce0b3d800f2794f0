package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"likectl/pkg/likes"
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
}

var builtInSets = map[string]likes.Counter{"likes": likes.Likes, "saves": likes.Saves}

// Stored returns the number under which the counter is stored.
func (c Counter) Stored() likes.Counter {
	if c.ID == int(likes.Likes) || c.ID == int(likes.Saves) {
		return likes.Counter(c.ID)
	}
	return likes.ConfiguredCounter(c.ID, c.Kind == "tally")
}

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
		if c.AddsTo != "" {
			names[i] += ",adds_to:" + c.AddsTo
		}
	}
	return strings.Join(names, " ")
}

// counterName matches a word, a signed number, or an emoji of up to 40 bytes. Such names need no escaping in JSON or CSV.
var counterName = regexp.MustCompile(`^([a-z][a-z0-9_-]{0,31}|[+-]\d{1,3}|` +
	`[\x{203c}-\x{2bff}\x{1f000}-\x{1faff}][\x{203c}-\x{2bff}\x{1f000}-\x{1faff}\x{200d}\x{fe0f}\x{e0020}-\x{e007f}]{0,9})$`)

const maxWeight = 100

func isReserved(name string) bool { return oneOf(name, "likes", "saves", "views", "shares", "hidden") }

func (cs Counters) check(check func(ok bool, key, want string)) {
	byID, byName, byTarget := map[int]string{}, map[string]string{}, map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(cs)) {
		key, c, folded := "counters."+name, cs[name], likes.FoldCounterName(name)
		if builtIn, ok := builtInSets[name]; ok {
			check(c.ID == int(builtIn) && c.Kind == "set" && c.RenamedFrom == "", key,
				fmt.Sprintf("this name is reserved; to put it in a group, write {id: %d, kind: set, group: NAME}", builtIn))
		} else {
			check(!isReserved(name), key, "this name is reserved")
			check(c.ID >= likes.MinCounterID && c.ID <= likes.MaxCounterID, key+".id", fmt.Sprintf("want %d to %d", likes.MinCounterID, likes.MaxCounterID))
		}
		check(counterName.MatchString(name), key, `want a name of up to 32 of a-z, 0-9, _ and - that begins with a letter, an emoji, or "+1" or "-1" in quotes`)
		check(byName[folded] == "", key, "is another spelling of "+byName[folded])
		check(byID[c.ID] == "", key+".id", "is also the id of "+byID[c.ID])
		check(oneOf(c.Kind, "set", "tally"), key+".kind", "want set or tally")
		check(c.Group == "" || c.Kind != "tally", key+".group", "only sets can exclude each other")
		if _, taken := cs[c.Group]; c.Weight != 0 {
			check(c.Weight >= -maxWeight && c.Weight <= maxWeight, key+".weight", fmt.Sprintf("want -%d to %[1]d", maxWeight))
			check(counterName.MatchString(c.Group) && !taken && !isReserved(c.Group), key+".group", "a weight needs a group, with a lower-case name that no counter has")
		}
		if c.AddsTo != "" {
			check(c.Kind == "tally" && (builtInSets[c.AddsTo] != 0 || cs[c.AddsTo].Kind == "set"), key+".adds_to", "only a tally can add to likes, saves or a configured set")
			check(byTarget[c.AddsTo] == "", key+".adds_to", byTarget[c.AddsTo]+" adds to it already")
		}
		byID[c.ID], byName[folded], byTarget[c.AddsTo] = name, name, name
	}
}
