// Package clock timestamps operations. It estimates the cluster's reference
// time, which is the clock of the database or of Redis, with a bound on the
// error.
//
// It reads the wall clock only once. After that it uses the monotonic clock
// plus a measured offset, so stepping the system time has no effect.
package clock

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// driftPPM is the assumed maximum drift of the local clock from the reference, in
// parts per million. RFC 5905 assumes 15 ppm for a clock that NTP corrects. Virtual
// machines without such correction drift by up to about 100 ppm.
const driftPPM = 200

// Reference reads the cluster's reference clock once.
type Reference func(ctx context.Context) (time.Time, error)

// Clock issues one instance's timestamps. It is safe for concurrent use.
type Clock struct {
	started time.Time // creation time, including a monotonic clock reading
	idLease atomic.Pointer[idLease]
	last    atomic.Int64
	sample  atomic.Pointer[sample]
	notes   Notes
	steady  *Steady // a pointer keeps Clock comparable
}

// idLease is a leased instance id and its expiry.
type idLease struct {
	instance uint16
	until    time.Duration // expiry, relative to Clock.started
}

// sample is one measurement of the reference clock.
type sample struct {
	at     time.Duration // time of the measurement, relative to Clock.started
	offset time.Duration // reference time minus local time
	err    time.Duration // maximum error of the offset: half of the round trip
}

// New returns a clock with a permanent instance id (0 to [likes.MaxInstance]). The clock uses the local time until
// [Clock.Measure] first succeeds.
func New(instance uint16) *Clock {
	c := &Clock{started: time.Now()}
	c.idLease.Store(&idLease{instance & likes.MaxInstance, math.MaxInt64})
	return c
}

// NewUnheld is like New, but the clock has no instance id until [Clock.Hold].
func NewUnheld() *Clock {
	c := &Clock{started: time.Now()}
	c.idLease.Store(new(idLease))
	return c
}

// Hold gives the clock an instance id that is leased until the given time. That time
// must be derived from time.Now, so that it includes a monotonic clock reading.
func (c *Clock) Hold(instance uint16, until time.Time) {
	c.idLease.Store(&idLease{instance & likes.MaxInstance, until.Sub(c.started)})
}

// Held returns the time that is left of the lease on the instance id. Once Held returns 0, the clock must not be used
// for new operations. Another instance could then get the same id and issue the same timestamps.
func (c *Clock) Held() time.Duration {
	return max(c.idLease.Load().until-time.Since(c.started), 0)
}

// Instance returns the instance id that is embedded in each timestamp.
func (c *Clock) Instance() uint16 { return c.idLease.Load().instance }

// Now returns the estimated reference time as a strictly increasing timestamp. Only if the reference is set back by more
// than [MaxGap] do the timestamps start again from there, as they would after a restart.
func (c *Clock) Now() likes.Clock { return c.Ahead(0) }

// Ahead is like Now, but adds the given duration.
//
// To order operations across instances, pass the error bound from [Clock.Bound]. The timestamp is then not earlier than
// the true reference time. After [Clock.Outwait] returns for that timestamp, any instance that calls Ahead in this way
// gets a greater timestamp.
func (c *Clock) Ahead(by time.Duration) likes.Clock {
	instance := c.Instance()
	now := likes.ClockAt(c.Time().Add(by), instance)
	for {
		last := likes.Clock(c.last.Load())
		if now <= last && last.Time().Sub(now.Time()) <= MaxGap { // the last timestamp may contain an earlier instance id, so use only its time
			now = likes.ClockAt(last.Next().Time(), instance)
		}
		if c.last.CompareAndSwap(int64(last), int64(now)) {
			return now
		}
	}
}

// Outwait waits until the reference time is certainly later than the given timestamp, or until
// the context ends. It returns ErrUnavailable immediately if the error bound is unknown.
func (c *Clock) Outwait(ctx context.Context, at likes.Clock) error {
	for { // check again after sleeping, because a new measurement may have changed the estimate
		wait, ok := c.Until(at)
		if !ok {
			return likes.Errorf(likes.ErrUnavailable, "the error of this instance's clock is not known")
		}
		if wait <= 0 {
			return nil
		}
		if err := retry.Sleep(ctx, wait); err != nil {
			return err
		}
	}
}

// Until returns how long to wait until the reference time is certainly later than the given timestamp. The
// duration is zero or negative if no wait is needed. Until returns false if the error bound is unknown.
func (c *Clock) Until(at likes.Clock) (time.Duration, bool) {
	s := c.sample.Load() // load once, so that the offset and its error match
	if s == nil {
		return 0, false
	}
	now := time.Since(c.started)
	wait := at.Time().Sub(c.started.Add(now+s.offset-s.bound(now))) + time.Microsecond
	return wait + wait/(1e6/driftPPM-1), true // add the drift that can occur during the wait
}

// Time returns the estimate of the reference time.
func (c *Clock) Time() time.Time {
	t := c.started.Add(time.Since(c.started))
	if s := c.sample.Load(); s != nil {
		t = t.Add(s.offset)
	}
	return t
}

// KeepIn gives [Clock.SteadyTime] a place to store its readings. Call it before the clock is shared.
func (c *Clock) KeepIn(notes Notes) {
	c.notes = notes
	c.steady = new(Steady)
}

// SteadyTime is the [Steady] time of the reference clock. Without [Clock.KeepIn], it is [Clock.Time].
func (c *Clock) SteadyTime(ctx context.Context) (time.Time, error) {
	if c.notes == nil {
		return c.Time(), nil
	}
	return c.steady.At(ctx, c.notes, "the database", c.Time())
}

// Bound returns the current maximum error of the estimated time. This is half of the
// measurement's round trip, plus the possible drift of the local clock since the
// measurement. Bound returns false before the first measurement, when the error is unknown.
func (c *Clock) Bound() (time.Duration, bool) {
	s := c.sample.Load()
	if s == nil {
		return 0, false
	}
	return s.bound(time.Since(c.started)), true
}

func (s *sample) bound(now time.Duration) time.Duration {
	return s.err + (now-s.at)*driftPPM/1e6
}

// Offset returns the reference time minus the local time, or 0 before the first measurement.
func (c *Clock) Offset() time.Duration {
	if s := c.sample.Load(); s != nil {
		return s.offset
	}
	return 0
}

// Measure reads the reference clock a few times. Among these measurements and the previous one, it keeps the
// one with the smallest error bound. Each reading is assumed to be taken in the middle of its round trip, so
// its error is at most half of the round trip (Cristian, "Probabilistic clock synchronization", 1989).
func (c *Clock) Measure(ctx context.Context, read Reference) error {
	const readings = 4
	best := c.sample.Load()
	for range readings {
		sent := time.Since(c.started)
		ref, err := read(ctx)
		if err != nil {
			return fmt.Errorf("read the reference clock: %w", err)
		}
		received := time.Since(c.started)
		middle := sent + (received-sent)/2
		s := &sample{at: middle, offset: ref.Sub(c.started.Add(middle)), err: (received - sent + 1) / 2}
		if best == nil || s.bound(received) <= best.bound(received) {
			best = s
		}
	}
	c.sample.Store(best)
	return nil
}

// Follow calls Measure immediately and at every interval, until the context ends. It passes errors to the
// report function. After an error the last good measurement stays in use, and its error bound keeps growing.
func (c *Clock) Follow(ctx context.Context, read Reference, every time.Duration, report func(error)) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		if err := c.Measure(ctx, read); err != nil && ctx.Err() == nil {
			report(err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
