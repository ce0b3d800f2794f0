package ladder

import (
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// Policy says how patient a process is with a backend.
type Policy struct {
	// Retry is for steps that may be repeated.
	Retry retry.Policy
	// Timeout is the time of one step.
	Timeout time.Duration
	// TripAfter is how many failures in a row, of steps and probes, open the breaker.
	// A backend that has never answered has one.
	TripAfter uint32
	// ProbeEvery is the time between two probes, a quarter more or less; a fifth of it
	// while the backend is away.
	ProbeEvery time.Duration
	// ProbeTimeout is the time of a probe.
	ProbeTimeout time.Duration
}

// probeAway is the time between two probes of a backend that is away. It is added to every
// outage, and probes are all that such a backend gets.
func (p Policy) probeAway() time.Duration { return p.ProbeEvery / hurry }

const hurry = 5

// Check returns ErrInvalid that names the field out of range.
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
	return p.Retry.Check()
}

// How each backend is asked: the faster it is, the more retries fit into a request. It
// is probed twice a second while it is up, so that an idle process knows. A short timeout is
// missed now and then by a backend that is well, hence five in a row of those; of the
// slow ones three, which is 1.5 s if it refuses and 3 s if it hangs, with nobody but
// the probes asking.

// RedisPolicy is for Redis.
func RedisPolicy() Policy {
	const timeout = 50 * time.Millisecond
	return Policy{
		Retry:   retry.Policy{Retries: 3, Base: 10 * time.Millisecond, Max: 100 * time.Millisecond},
		Timeout: timeout, TripAfter: 5, ProbeEvery: probeEvery, ProbeTimeout: timeout,
	}
}

// CounterDBPolicy is for the database of the counters, Postgres.
func CounterDBPolicy() Policy {
	return slow(5*time.Second, retry.Policy{Retries: 3, Base: 50 * time.Millisecond, Max: 500 * time.Millisecond})
}

// CassandraPolicy is for Cassandra.
func CassandraPolicy() Policy {
	return slow(5*time.Second, retry.Policy{Retries: 3, Base: 100 * time.Millisecond, Max: 100 * time.Millisecond})
}

// KafkaPolicy is for Kafka.
func KafkaPolicy() Policy {
	return slow(30*time.Second, retry.Policy{Retries: 5, Base: 100 * time.Millisecond, Max: 5 * time.Second})
}

const (
	probeEvery   = 500 * time.Millisecond
	probeTimeout = 500 * time.Millisecond
)

func slow(timeout time.Duration, r retry.Policy) Policy {
	return Policy{Retry: r, Timeout: timeout, TripAfter: 3, ProbeEvery: probeEvery, ProbeTimeout: probeTimeout}
}
