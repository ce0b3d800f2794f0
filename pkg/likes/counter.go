package likes

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// Counter says what is counted of an item. There are two kinds. A set counter is
// the number of users who are in a relation to the item: it is derived from
// edges. A tally is a sum of events: it has no edges and cannot be recounted.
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

// A configured counter has an id from MinCounterID to MaxCounterID. Its stored number also
// tells its kind, so a process that lacks the configuration still applies its records correctly.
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

// IsConfigured reports whether the number is one of a configured counter.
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

// declared has the names of the configured counters.
var declared struct {
	sync.Mutex
	names atomic.Pointer[map[Counter]string]
}

func declaredNames() map[Counter]string {
	if names := declared.names.Load(); names != nil {
		return *names
	}
	return nil
}

// DeclareCounter adds a configured counter to those of this process, so that erasures, audits and
// exports cover it. It replaces an earlier counter with that number or name, and ignores a built-in one.
func DeclareCounter(c Counter, name string) {
	if c >= Likes && c <= Saves {
		return
	}
	declared.Lock()
	defer declared.Unlock()
	names := map[Counter]string{c: name}
	for other, otherName := range declaredNames() {
		if other != c && otherName != name {
			names[other] = otherName
		}
	}
	declared.names.Store(&names)
}

// Counters returns all counters, in order.
func Counters() []Counter {
	return append([]Counter{Likes, Views, Shares, Saves}, slices.Sorted(maps.Keys(declaredNames()))...)
}

// SetCounters returns the counters that are derived from edges, in order.
func SetCounters() []Counter { return slices.DeleteFunc(Counters(), Counter.IsTally) }

// String returns the counter's name on the wire.
func (c Counter) String() string {
	switch c {
	case Likes:
		return "likes"
	case Views:
		return "views"
	case Shares:
		return "shares"
	case Saves:
		return "saves"
	default:
		if name, ok := declaredNames()[c]; ok {
			return name
		}
		return "counter " + strconv.Itoa(int(c))
	}
}

// FoldCounterName returns the form in which names of configured counters are compared: in lower
// case, without the variation selector that some keyboards add to an emoji, and with the plus of
// "+1" that a query string turns into a space.
func FoldCounterName(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(name), "\ufe0f", ""), " ", "+")
}

func counterNamed(name string) Counter {
	for c := Likes; c <= Saves; c++ {
		if c.String() == name {
			return c
		}
	}
	name = FoldCounterName(name)
	for c, known := range declaredNames() {
		if FoldCounterName(known) == name {
			return c
		}
	}
	return 0
}

func unknownCounter(name string, builtIn, all []Counter) error {
	names := make([]string, 0, len(all))
	for _, c := range append(builtIn, all[len(builtIn):]...) {
		names = append(names, c.String())
	}
	last := len(names) - 1
	return Errorf(ErrInvalid, "counter %q is unknown, want %s or %s", clip(name), strings.Join(names[:last], ", "), names[last])
}

// ParseCounter returns the counter of that name, or ErrInvalid.
func ParseCounter(name string) (Counter, error) {
	if c := counterNamed(name); c != 0 {
		return c, nil
	}
	return 0, unknownCounter(name, []Counter{Likes, Saves, Views, Shares}, Counters())
}

// ParseSetCounter returns the set counter of that name, or ErrInvalid.
func ParseSetCounter(name string) (Counter, error) {
	if c := counterNamed(name); c != 0 {
		return c, CheckSet(c)
	}
	return 0, unknownCounter(name, []Counter{Likes, Saves}, SetCounters())
}
