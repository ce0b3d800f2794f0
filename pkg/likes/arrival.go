package likes

import "time"

// Clicks are ordered by their arrival. One that has waited gets the timestamp of that moment, and loses to a stored
// operation that has certainly arrived later. A prompt one always takes effect, whatever the clocks say.

const (
	// prompt is the delay that does not count. It exceeds the error of the kernel's time of arrival.
	prompt = 50 * time.Millisecond

	// ArrivalMargin is by how much a timestamp must exceed another to be certainly later. It allows for two instances whose
	// clocks are off by 100 ms each.
	ArrivalMargin = Clock(250*time.Millisecond/time.Microsecond) * tick
)

// Delay returns by how much a new operation's timestamp is set back, because it has waited.
func (m *Mutation) Delay() time.Duration {
	if m.Arrived.IsZero() {
		return 0
	}
	return max(time.Since(m.Arrived)-prompt, 0)
}

// Back returns the clock that is d earlier, on the same instance.
func (c Clock) Back(d time.Duration) Clock { return c - Clock(d.Microseconds())*tick }

// Overtakes reports whether an operation with this clock has arrived while a new one with the given clock was waiting. A
// clock in the future proves nothing, since it comes from an import or from a wrong time.
func (c Clock) Overtakes(waiting, now Clock) bool {
	certainlyLater := waiting + ArrivalMargin
	return certainlyLater < now && certainlyLater < c && c <= now+ArrivalMargin
}
