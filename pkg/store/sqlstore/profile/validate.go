package profile

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"likectl/pkg/likes"
)

// counterName matches a word, a signed number, or an emoji of up to 40 bytes. Such names need no escaping in JSON or CSV.
var counterName = regexp.MustCompile(`^([a-z][a-z0-9_-]{0,31}|[+-]\d{1,3}|` +
	`[\x{203c}-\x{2bff}\x{1f000}-\x{1faff}][\x{203c}-\x{2bff}\x{1f000}-\x{1faff}\x{200d}\x{fe0f}\x{e0020}-\x{e007f}]{0,9})$`)

const maxWeight = 100

func isReserved(name string) bool {
	return slices.Contains([]string{"likes", "saves", "views", "shares", "hidden"}, name)
}

// isFree reports whether a score may have a name.
func (cs Counters) isFree(name string) bool {
	_, taken := cs[name]
	return counterName.MatchString(name) && !taken && !isReserved(name)
}

// Validate calls check for each rule, with its outcome, the configuration key and the requirement.
func (cs Counters) Validate(check func(ok bool, key, want string)) {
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
		check(c.Kind == "set" || c.Kind == "tally", key+".kind", "want set or tally")
		check(c.Group == "" || c.Kind != "tally", key+".group", "only sets can exclude each other")
		check(c.Weight >= -maxWeight && c.Weight <= maxWeight, key+".weight", fmt.Sprintf("want -%d to %[1]d", maxWeight))
		if c.Score != "" {
			isGroup := slices.Contains(slices.Collect(maps.Values(cs.Groups())), c.Score)
			check(cs.isFree(c.Score) && !isGroup, key+".score", "want a lower-case name that no counter or group has")
			check(c.Kind == "set" && c.Weight != 0, key+".score", "only a set with a weight can be in a score")
		} else if c.Weight != 0 {
			check(cs.isFree(c.Group), key+".group", "a weight needs a group, with a lower-case name that no counter has, or a score")
		}
		if c.AddsTo != "" {
			check(c.Kind == "tally" && (builtInSets[c.AddsTo] != 0 || cs[c.AddsTo].Kind == "set"), key+".adds_to", "only a tally can add to likes, saves or a configured set")
			check(byTarget[c.AddsTo] == "", key+".adds_to", byTarget[c.AddsTo]+" adds to it already")
		}
		byID[c.ID], byName[folded], byTarget[c.AddsTo] = name, name, name
	}
}
