package likes

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// Counter identifies one of an item's counts. There are two kinds. A set counter is the number of users who reacted to
// the item, and is derived from edges. A tally is a sum of events: it has no edges and cannot be recounted.
type Counter int16

// The built-in counters. The numbers are stored and never change their meaning.
const (
	// Likes and Saves are sets.
	Likes Counter = 1
	Saves Counter = 4
	// Views and Shares are tallies.
	Views  Counter = 2
	Shares Counter = 3
)

// A counter that is defined in the configuration has an id from MinCounterID to MaxCounterID. Its [Counter] value encodes
// both that id and its kind (set or tally). The kind is all that a process needs to apply the counter's log records, so
// even a process without the configuration can apply them.
const (
	MinCounterID = 5
	MaxCounterID = 63

	configuredSets    Counter = 128
	configuredTallies Counter = 192
)

// ConfiguredCounter returns the stored number of a configured counter.
func ConfiguredCounter(id int, tally bool) Counter {
	if tally {
		return configuredTallies + Counter(id&MaxCounterID)
	}
	return configuredSets + Counter(id&MaxCounterID)
}

// ID returns the id that a configured counter has in the configuration.
func (c Counter) ID() int { return int(c & MaxCounterID) }

// IsConfigured reports whether the counter is a custom one from the configuration.
func (c Counter) IsConfigured() bool {
	return c >= configuredSets && c <= configuredTallies+MaxCounterID && c.ID() >= MinCounterID
}

// IsSet reports whether the counter is derived from edges.
func (c Counter) IsSet() bool {
	return c == Likes || c == Saves || c.IsConfigured() && c < configuredTallies
}

// IsTally reports whether the counter is a sum of events.
func (c Counter) IsTally() bool {
	return c == Views || c == Shares || c.IsConfigured() && c >= configuredTallies
}

// PossibleSetCounters returns every number that a set counter can have, in order. By iterating over these numbers, a
// store finds all edges without knowing which counters are configured.
func PossibleSetCounters() []Counter {
	all := append(make([]Counter, 0, MaxCounterID), Likes, Saves)
	for id := MinCounterID; id <= MaxCounterID; id++ {
		all = append(all, ConfiguredCounter(id, false))
	}
	return all
}

// CounterNames maps the configured counters of a service to their names. Its methods also know the built-in counters.
// If the map is nil, they use the default names registered with [DeclareCounter].
type CounterNames map[Counter]string

// All returns all counters, in order.
func (n CounterNames) All() []Counter {
	return append([]Counter{Likes, Views, Shares, Saves}, slices.Sorted(maps.Keys(n.orDeclared()))...)
}

// Sets returns the counters that are derived from edges, in order.
func (n CounterNames) Sets() []Counter { return slices.DeleteFunc(n.All(), Counter.IsTally) }

// Name returns a counter's name on the wire.
func (n CounterNames) Name(c Counter) string {
	if c >= Likes && c <= Saves {
		return [...]string{Likes: "likes", Views: "views", Shares: "shares", Saves: "saves"}[c]
	}
	if name, ok := n.orDeclared()[c]; ok {
		return name
	}
	return "counter " + strconv.Itoa(int(c))
}

// Parse returns the counter of that name, or ErrInvalid.
func (n CounterNames) Parse(name string) (Counter, error) {
	if c := n.find(name); c != 0 {
		return c, nil
	}
	return 0, n.unknown(name, []Counter{Likes, Saves, Views, Shares}, n.All())
}

// ParseSet returns the set counter of that name, or ErrInvalid.
func (n CounterNames) ParseSet(name string) (Counter, error) {
	if c := n.find(name); c != 0 {
		return c, CheckSet(c)
	}
	return 0, n.unknown(name, []Counter{Likes, Saves}, n.Sets())
}

// FoldCounterName normalizes a counter's name for comparison. It converts to lower case, drops emoji variation
// selectors, and restores the plus in "+1", which query strings decode as a space.
func FoldCounterName(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(name), "\ufe0f", ""), " ", "+")
}

func (n CounterNames) find(name string) Counter {
	for c := Likes; c <= Saves; c++ {
		if n.Name(c) == name {
			return c
		}
	}
	name = FoldCounterName(name)
	for c, known := range n.orDeclared() {
		if FoldCounterName(known) == name {
			return c
		}
	}
	return 0
}

func (n CounterNames) unknown(name string, builtIn, all []Counter) error {
	names := make([]string, 0, len(all))
	for _, c := range append(builtIn, all[len(builtIn):]...) {
		names = append(names, n.Name(c))
	}
	last := len(names) - 1
	return Errorf(ErrInvalid, "counter %q is unknown, want %s or %s", clip(name), strings.Join(names[:last], ", "), names[last])
}

var declared struct {
	sync.Mutex
	names atomic.Pointer[CounterNames]
}

func (n CounterNames) orDeclared() CounterNames {
	if names := declared.names.Load(); n == nil && names != nil {
		return *names
	}
	return n
}

// DeclareCounter registers the default name of a configured counter in this process. Default names are used in
// messages, and by callers that have no [CounterNames]. The call replaces any earlier declaration with the same number
// or name. It does nothing for a built-in counter.
func DeclareCounter(c Counter, name string) {
	if c >= Likes && c <= Saves {
		return
	}
	declared.Lock()
	defer declared.Unlock()
	names := CounterNames{c: name}
	for other, otherName := range CounterNames(nil).orDeclared() {
		if other != c && otherName != name {
			names[other] = otherName
		}
	}
	declared.names.Store(&names)
}

// String is [CounterNames.Name] with the default names.
func (c Counter) String() string { return CounterNames(nil).Name(c) }

// Counters is [CounterNames.All] with the default names.
func Counters() []Counter { return CounterNames(nil).All() }

// ParseCounter is [CounterNames.Parse] with the default names.
func ParseCounter(name string) (Counter, error) { return CounterNames(nil).Parse(name) }
