package breaker

import "strconv"

// Mode is a degradation mode. Higher numbers are more degraded.
type Mode uint8

// The modes.
const (
	// Full: all results are exact. The cache may be down, which only adds
	// latency.
	Full Mode = iota + 1
	// ReadOnly: the backend for writes is down. Writes are spooled, and reads may
	// be stale.
	ReadOnly
	// Degraded: the edge store is down, so a like's effect is not known
	// immediately.
	Degraded
	// CacheOnly: no database responds. Writes are spooled if the tier has a
	// spool, and reads come from the cache.
	CacheOnly
	// Static: database and cache are down. Reads return the last known counts.
	Static
)

// modes is the number of modes.
const modes = int(Static)

// String returns the mode's number, as it appears in metrics and headers.
func (m Mode) String() string { return strconv.Itoa(int(m)) }

// Role is the purpose that a backend serves. Roles can be combined as a bit set.
type Role uint8

// The roles of backends.
const (
	// Cache serves reads (Redis).
	Cache Role = 1 << iota
	// Primary is the database that takes the writes.
	Primary
	// Replica is a database that serves reads while the primary is down.
	Replica
	// Log receives writes (Kafka).
	Log
	// Edges stores edges separately from the counts (Cassandra).
	Edges
	// Filters only spares reads of the edges (a Redis for the Bloom filters). It never affects the mode.
	Filters
)

// String returns the role's name. The names of several roles are joined with "+".
func (r Role) String() string {
	text := ""
	for i, name := range []string{"cache", "primary", "replica", "log", "edges", "filters"} {
		if r&(1<<i) != 0 {
			if text != "" {
				text += "+"
			}
			text += name
		}
	}
	return text
}

// rules maps outages to modes. The first matching rule applies. If none matches, the mode is Full. A role without a
// backend is neither down nor up.
var rules = [...]struct {
	mode  Mode
	away  Role // all these roles are down
	notUp Role // none of these roles is up
}{
	{Static, Primary | Cache, Replica},
	{CacheOnly, Primary, Replica},
	{Degraded, Edges, 0},
	{ReadOnly, Primary, 0},
	{ReadOnly, Log, 0},
}

// modeOf returns the mode for the given sets of down and up roles.
func modeOf(away, up Role) Mode {
	for _, r := range rules {
		if away&r.away == r.away && up&r.notUp == 0 {
			return r.mode
		}
	}
	return Full
}
