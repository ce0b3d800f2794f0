package breaker

import (
	"time"

	"likectl/pkg/likes"
)

// Policy holds a backend's timeouts and breaker settings.
type Policy struct {
	// Timeout limits one step.
	Timeout time.Duration
	// TripAfter is the number of consecutive failures that opens the breaker. One failure is enough if the backend has
	// never responded.
	TripAfter uint32
	// ProbeEvery is the probe interval, with 25% jitter. Probes run five times as
	// often during an outage.
	ProbeEvery time.Duration
	// ProbeTimeout limits one probe.
	ProbeTimeout time.Duration
}

// outageProbeInterval returns the probe interval during an outage. It is short because waiting for the next probe prolongs
// the outage, and because the backend has no other traffic then.
func (p Policy) outageProbeInterval() time.Duration { return p.ProbeEvery / outageSpeedup }

const outageSpeedup = 5

// Check returns ErrInvalid if a field is out of range. The message names the field.
func (p Policy) Check() error {
	switch {
	case p.Timeout <= 0:
		return likes.Errorf(likes.ErrInvalid, "timeout %v, want more than 0", p.Timeout)
	case p.TripAfter < 1:
		return likes.Errorf(likes.ErrInvalid, "trip after %d, want at least 1", p.TripAfter)
	case p.ProbeEvery <= 0:
		return likes.Errorf(likes.ErrInvalid, "probe every %v, want more than 0", p.ProbeEvery)
	case p.ProbeTimeout <= 0:
		return likes.Errorf(likes.ErrInvalid, "probe timeout %v, want more than 0", p.ProbeTimeout)
	}
	return nil
}

// All policies below probe a healthy backend twice a second, so that an idle process notices an outage.
//
// Redis has a short timeout, which even a healthy server sometimes exceeds. Its breaker therefore opens only after
// five consecutive failures. The other breakers open after three. In an idle process, three failures take 1.5 s if
// connections are refused, or 3 s if they hang.

// RedisPolicy returns the policy for Redis.
func RedisPolicy() Policy {
	const timeout = 50 * time.Millisecond
	return Policy{Timeout: timeout, TripAfter: 5, ProbeEvery: probeEvery, ProbeTimeout: timeout}
}

// CounterDBPolicy returns the policy for Postgres, which stores the counters.
func CounterDBPolicy() Policy { return slow(5 * time.Second) }

// CassandraPolicy returns the policy for Cassandra.
func CassandraPolicy() Policy { return slow(5 * time.Second) }

// KafkaPolicy returns the policy for Kafka.
func KafkaPolicy() Policy { return slow(30 * time.Second) }

const (
	probeEvery   = 500 * time.Millisecond
	probeTimeout = 500 * time.Millisecond
)

func slow(timeout time.Duration) Policy {
	return Policy{Timeout: timeout, TripAfter: 3, ProbeEvery: probeEvery, ProbeTimeout: probeTimeout}
}
