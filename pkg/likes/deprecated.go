package likes

// SetCounters is [CounterNames.Sets] with the default names.
//
// Deprecated: use [CounterNames.Sets].
func SetCounters() []Counter { return CounterNames(nil).Sets() }

// ParseSetCounter is [CounterNames.ParseSet] with the default names.
//
// Deprecated: use [CounterNames.ParseSet].
func ParseSetCounter(name string) (Counter, error) { return CounterNames(nil).ParseSet(name) }
