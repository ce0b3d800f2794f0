package config

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// The tag "is" of a key, or of its section, says who decides its value.
const (
	// A rule restricts access or sets a retention. The store records it in the field of [profile.Policy] that names the key.
	// An API server replaces the rules, and a migration's target can add to them.
	rule = "rule"
	// A schema key is a rule for the form of the stored data. The store records it in a table, an index, a trigger or
	// [profile.Features].
	schema = "schema"
	// A backend key names or tunes the servers of a tier. A migration takes it from the target's file.
	backend = "backend"
	// A local key belongs to one process, which keeps it until it is restarted. The store also records the [guardKeys].
	local = "local"
)

// keysThatAre returns the values of the keys and sections that have a tag.
func (c *Config) keysThatAre(tag string) map[string]reflect.Value {
	found := map[string]reflect.Value{}
	var search func(section reflect.Value, prefix string)
	search = func(section reflect.Value, prefix string) {
		for _, f := range reflect.VisibleFields(section.Type()) {
			key, value := prefix+f.Tag.Get("mapstructure"), section.FieldByIndex(f.Index)
			if is := f.Tag.Get("is"); is == tag {
				found[key] = value
			} else if is == "" && value.Kind() == reflect.Struct {
				search(value, key+".")
			}
		}
	}
	search(reflect.ValueOf(c).Elem(), "")
	return found
}

// WithBackends returns c with the backends and the file name of another configuration.
func (c Config) WithBackends(other Config) Config {
	theirs := other.keysThatAre(backend)
	for key, value := range c.keysThatAre(backend) {
		value.Set(theirs[key])
	}
	c.file = other.file
	return c
}

// Policy returns the rules in the form in which a store records them.
func (c Config) Policy() (p profile.Policy) {
	recorded, defaults := p.Rules(), new(Default()).keysThatAre(rule)
	for key, value := range c.keysThatAre(rule) {
		if names, ok := value.Interface().([]string); ok {
			recorded[key].Set(reflect.ValueOf(tables.Map(names, c.Counters.Set)))
		} else if recorded[key].Kind() == reflect.Bool {
			recorded[key].SetBool(!value.IsZero())
		} else if !value.Equal(defaults[key]) {
			recorded[key].Set(value)
		}
	}
	return p
}

// WithPolicy returns c with a policy's rules instead of its own. It skips counters that c lacks, and keeps the
// authorizer, whose URL is not in a policy.
func (c Config) WithPolicy(p profile.Policy) Config {
	recorded, names := p.Rules(), c.Counters.Names()
	for key, value := range c.keysThatAre(rule) {
		switch r := recorded[key].Interface().(type) {
		case []likes.Counter:
			known := slices.DeleteFunc(tables.Map(r, names.Name), func(name string) bool { return c.Counters.Set(name) == 0 })
			value.Set(reflect.ValueOf(known))
		case time.Duration:
			value.SetInt(cmp.Or(int64(r), value.Int()))
		case bool:
			if value.Kind() == reflect.Bool {
				value.SetBool(r)
			}
		}
	}
	// Keep the result valid.
	without := func(names, stricter []string) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(stricter, name) })
	}
	c.Likers.Owner = without(c.Likers.Owner, c.Likers.Service)
	c.Likers.Everyone = without(c.Likers.Everyone, slices.Concat(c.Likers.Owner, c.Likers.Service))
	if c.Visibility.Authorizer.URL != "" {
		c.Items.RefuseOwn = nil
	}
	return c
}
