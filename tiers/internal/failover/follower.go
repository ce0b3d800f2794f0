// Package failover lets a database's replica answer reads while the primary is down.
//
// A replica that trails could show a private item or an erased user. A [Follower] therefore compares the two servers while
// both are up, and its last verdict stands through the outage. It compares WAL positions, because the age of the last
// replayed commit also grows while the primary is idle.
package failover

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
)

const (
	pollEvery   = 200 * time.Millisecond
	pollTimeout = time.Second
	// maxPause limits the growing pause after polls that a server forbids. Each leaves an error in its log.
	maxPause = time.Minute
	// maxPending limits the sightings that the replica has yet to reach.
	maxPending = 1000
)

// Poll reads a server's standing.
type Poll func(context.Context) (postgres.Standing, error)

// Follower judges whether a replica may answer for its primary. It is safe for concurrent use.
type Follower struct {
	Primary, Replica Poll
	// MaxLag is how far the replica may have trailed when the primary was last seen.
	MaxLag time.Duration
	// MaxSilence, unless 0, is how long a replica that receives nothing may answer after the primary was last seen.
	MaxSilence time.Duration
	// Counted returns a time on the service's clock up to which the primary has counted all likes, or zero.
	Counted func() time.Time

	verdict atomic.Pointer[verdict]

	// Only Run uses the rest.
	evidence
	pending []sighting
	replica postgres.Standing
	// furthest is the highest position that a standby has replayed, and advanced the time at which it last grew.
	furthest int64
	advanced time.Time
}

// sighting is the result of one poll of the primary. Its times are from before the poll.
type sighting struct {
	postgres.Standing
	at, counted time.Time
}

type verdict struct {
	reached sighting
	refusal error
}

var (
	errUnproven  = refuse("it has not been compared with its primary yet")
	errPromoted  = refuse("it was promoted, and is now the primary")
	errSilent    = refuse("it has received nothing for visibility.stale")
	errForbidden = refuse("the WAL functions are not permitted; grant them to likectl's role, or remove the replica_dsn")
)

func refuse(reason string) error {
	return likes.Errorf(likes.ErrUnavailable, "the replica is not used: %s", reason)
}

func (f *Follower) current() *verdict {
	if v := f.verdict.Load(); v != nil {
		return v
	}
	return &verdict{refusal: errUnproven}
}

// Refusal returns an ErrUnavailable unless the replica may answer.
func (f *Follower) Refusal() error { return f.current().refusal }

// Promoted reports whether the replica has become the primary.
func (f *Follower) Promoted() bool { return errors.Is(f.Refusal(), errPromoted) }

// Complete returns the local time up to which the replica has all commits, or zero.
func (f *Follower) Complete() time.Time { return f.current().reached.at }

// AsOf returns the time on the service's clock up to which the replica's counts are current, in Unix microseconds, or 0.
func (f *Follower) AsOf() int64 { return max(f.current().reached.counted.UnixMicro(), 0) }

// Run polls both servers until the context ends.
func (f *Follower) Run(ctx context.Context) { f.run(ctx, func(func(postgres.Standing) error) {}) }

// run calls require before each verdict that accepts the replica, with the check that it has passed.
func (f *Follower) run(ctx context.Context, require func(func(postgres.Standing) error)) {
	backoff := retry.Pause{Base: 2 * pollEvery, Max: maxPause}
	for {
		refusal := f.compare(ctx)
		if refusal == nil {
			require(f.check)
		}
		f.verdict.Store(&verdict{reached: f.reached, refusal: refusal})
		pause := pollEvery
		if errors.Is(refusal, errForbidden) {
			pause = backoff.Next()
		} else {
			backoff.Reset()
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return
		}
	}
}

// compare polls both servers, and returns the reason to refuse the replica. The breakers report servers that are down.
func (f *Follower) compare(ctx context.Context) error {
	primaryErr := f.pollPrimary(ctx)
	if errors.Is(primaryErr, errors.ErrUnsupported) {
		f.last = sighting{} // the primary goes on unseen
		return errForbidden
	}
	if err := f.pollReplica(ctx); errors.Is(err, errors.ErrUnsupported) {
		return errForbidden
	}
	if f.last.at.IsZero() || f.replica == (postgres.Standing{}) {
		return errUnproven
	}
	if isPrimary := !f.replica.InRecovery && f.replica.Started == f.last.Started; isPrimary && f.last.Place.Timeline > 1 {
		return errPromoted
	}
	if primaryErr != nil && f.tooOld(f.last.at) {
		if f.tooOld(f.advanced) {
			return errSilent
		}
		f.floor = f.furthest // another standby behind the address may be cut off
	}
	if err := f.check(f.replica); err != nil {
		return err
	}
	if f.last.at.Sub(f.reached.at) > f.MaxLag {
		return errTrails
	}
	return nil
}

func (f *Follower) tooOld(t time.Time) bool { return f.MaxSilence > 0 && time.Since(t) > f.MaxSilence }

func (f *Follower) pollPrimary(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	now := sighting{at: time.Now(), counted: f.Counted()}
	var err error
	if now.Standing, err = f.Primary(ctx); err != nil {
		return err
	}
	if now.counted.IsZero() && now.Epoch == f.last.Epoch {
		now.counted = f.last.counted
	}
	f.last = now
	if len(f.pending) == maxPending {
		f.pending = f.pending[1:]
	}
	f.pending = append(f.pending, now)
	return nil
}

func (f *Follower) pollReplica(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	replica, err := f.Replica(ctx)
	if err != nil {
		return err
	}
	f.replica = replica
	if !f.follows(replica) {
		return nil
	}
	for i, s := range slices.Backward(f.pending) {
		if replica.Database == s.Database && replica.Place.Reached(s.Place) {
			f.reached = s
			f.floor = s.Place.Bytes
			f.furthest = replica.Place.Bytes // a restore can lower it
			f.pending = f.pending[i+1:]
			break
		}
	}
	if replica.Place.Bytes > f.furthest {
		f.furthest = replica.Place.Bytes
		f.advanced = time.Now()
	}
	if replica.Place.Bytes >= f.floor {
		f.proven = replica.Started
	}
	return nil
}
