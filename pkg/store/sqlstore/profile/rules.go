package profile

import (
	"reflect"
	"slices"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Rules are the parts of a [Profile] that only an API server or an in-process program replaces.
type Rules struct {
	IDs      ids.Text  `json:"text_ids"`
	Counters Counters  `json:"counters,omitempty"`
	Policy   Policy    `json:"policy"`
	Features *Features `json:"features,omitempty"`
	Guards   Guards    `json:"guards,omitempty"`
}

// Guards are the limits and the checks against abuse that differ from their defaults, by configuration key.
type Guards map[string]any

// Features are the item types and the optional tables that a store's API servers use.
type Features struct {
	// ItemTypes is empty for the default types.
	ItemTypes map[string]int `json:"item_types,omitempty"`
	Changes   bool           `json:"changes,omitzero"`
	Top       bool           `json:"top,omitzero"`
	// ChangeRetention is how long the change feed keeps a change. It is 0 if an earlier release recorded the features.
	ChangeRetention time.Duration `json:"change_retention,omitzero"`
}

// Rules returns the profile's rules.
func (p Profile) Rules() Rules { return Rules{p.IDs, p.Counters, p.Policy, p.Features, p.Guards} }

// SetRules replaces the profile's rules. A counter that r lacks keeps its restrictions, because it may return.
func (p *Profile) SetRules(r Rules) {
	served := r.Counters.served()
	r.Policy = r.KeepClosed(p.Rules(), served)
	for _, c := range p.Policy.RefuseOwn {
		if !slices.Contains(served, c) && !slices.Contains(r.Policy.RefuseOwn, c) {
			r.Policy.RefuseOwn = append(slices.Clip(r.Policy.RefuseOwn), c)
		}
	}

	p.IDs, p.Counters, p.Policy, p.Features = r.IDs, r.Counters, r.Policy, r.Features
	p.Guards = r.Guards
}

// HasRules reports whether a server, an import or a restore has given the store its rules.
func (p Profile) HasRules() bool { return p.Tier != 0 || len(p.Counters) > 0 || p.HasPolicy() }

// HasPolicy reports whether the policy is known. An empty one is unknown if an earlier release wrote the profile, because
// some recorded none.
func (p Profile) HasPolicy() bool {
	return p.Features != nil || len(p.Policy.differences(Policy{})) > 0
}

// Retention returns the recorded retention of the change feed, or 0 if it is unknown.
func (f *Features) Retention() time.Duration {
	if f == nil {
		return 0
	}
	return f.ChangeRetention
}

// Differences returns the configuration keys of the ids, counters and policy in which two sets of rules differ.
func (r Rules) Differences(other Rules) []string {
	keys := r.Policy.differences(other.Policy)
	if r.IDs != other.IDs {
		keys = append(keys, "ids")
	}
	for _, counters := range []Counters{r.Counters, other.Counters} {
		for name := range counters {
			a, b := r.Counters[name], other.Counters[name]
			a.RenamedFrom = b.RenamedFrom
			if a != b {
				keys = append(keys, "counters."+name)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Overridden returns the keys that r sets and that have another value in other.
func (r Rules) Overridden(other Rules) []string {
	set := r.Differences(Rules{})
	return slices.DeleteFunc(r.Differences(other), func(key string) bool { return !slices.Contains(set, key) })
}

func (p Policy) differences(other Policy) (keys []string) {
	p = p.Or(Policy{}) // sorts the lists
	other = other.Or(Policy{})
	theirs := other.Rules()
	for key, rule := range p.Rules() {
		if !reflect.DeepEqual(rule.Interface(), theirs[key].Interface()) {
			keys = append(keys, key)
		}
	}
	return keys
}

// WithNew is like [Counters.With], but adds no rule to a counter that may have data: a built-in one, or one of known. A new
// counter keeps its rules only if they fit those of cs.
func (cs Counters) WithNew(file Counters, known likes.CounterNames) Counters {
	recorded := cs.namedAs(file)
	all := cs.With(file)
	fits := true
	all.Validate(func(ok bool, _, _ string) { fits = fits && ok })
	for name, c := range file {
		_, isRecorded := recorded[name]
		switch {
		case isRecorded:
		case !c.Stored().IsConfigured():
			delete(all, name)
		case known[c.Stored()] != "" || !fits:
			all[name] = Counter{ID: c.ID, Kind: c.Kind, RenamedFrom: c.RenamedFrom}
		}
	}
	return all
}
