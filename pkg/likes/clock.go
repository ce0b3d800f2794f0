package likes

import (
	"strconv"
	"time"
)

// Clock orders the operations on one edge: the greater clock is the later
// operation. Of its 63 bits, the upper 51 are microseconds since [ClockEpoch]
// and the lower 12 identify the issuing instance. Zero means no clock.
type Clock int64

const (
	instanceBits = 12
	// tick is one microsecond of a clock.
	tick Clock = 1 << instanceBits

	// MaxInstance is the greatest instance id a clock can carry.
	MaxInstance = 1<<instanceBits - 1

	// MaxClock is the greatest clock that a replayed operation may carry (the year 2091). It is 2^40 microseconds below
	// the limit of 63 bits. This margin lets a new operation get a later clock than any stored clock without overflow.
	MaxClock Clock = (1<<51 - 1<<40) << instanceBits

	// maxAfter is the greatest clock that a version token may carry. It exceeds MaxClock, because a new operation gets
	// a greater clock than the stored one, which may already be MaxClock.
	maxAfter = MaxClock + 1<<39<<instanceBits
)

var clockEpoch = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// ClockEpoch returns the instant that clocks count from: 2020-01-01 UTC.
func ClockEpoch() time.Time { return clockEpoch }

// ClockAt returns the clock for time t and the given instance id. It truncates t to microseconds, and returns 0 if t is
// before 2020.
func ClockAt(t time.Time, instance uint16) Clock {
	us := t.UnixMicro() - clockEpoch.UnixMicro()
	if us < 0 {
		return 0
	}
	return Clock(us)<<instanceBits | Clock(instance&MaxInstance)
}

// Next returns the clock one microsecond later on the same instance.
func (c Clock) Next() Clock { return c + tick }

// Micros returns the microseconds since 2020-01-01 UTC.
func (c Clock) Micros() int64 { return int64(c >> instanceBits) }

// Instance returns the id of the instance that issued the operation.
func (c Clock) Instance() uint16 { return uint16(c & MaxInstance) }

// Time returns the instant, exact to the microsecond.
func (c Clock) Time() time.Time {
	return time.UnixMicro(clockEpoch.UnixMicro() + c.Micros()).UTC()
}

// String formats the clock as TIME@INSTANCE.
func (c Clock) String() string {
	return c.Time().Format("2006-01-02T15:04:05.000000Z") + "@" + strconv.Itoa(int(c.Instance()))
}
