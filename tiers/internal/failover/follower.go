// Package failover lets a database's replica answer reads while the primary is down.
//
// A replica that trails could show a private item or an erased user. A [Follower] therefore compares the two servers while
// both are up, and its last verdict stands through the outage. It compares WAL positions, because the age of the last
// replayed commit also grows while the primary is idle.
package failover

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store/postgres"
)

const (
	pollEvery   = 200 * time.Millisecond
	pollTimeout = time.Second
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
	// Counted returns a time on the service's clock up to which the primary has counted all likes, or zero.
	Counted func() time.Time

	verdict atomic.Pointer[verdict]

	// Only Run uses the rest.
	pending       []sighting
	last, reached sighting
	replica       postgres.Standing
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

var errUnproven = refuse("it has not been compared with its primary yet")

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

// Complete returns the local time up to which the replica has all commits, or zero.
func (f *Follower) Complete() time.Time { return f.current().reached.at }

// AsOf returns the time on the service's clock up to which the replica's counts are current, in Unix microseconds, or 0.
func (f *Follower) AsOf() int64 { return max(f.current().reached.counted.UnixMicro(), 0) }

// Run polls both servers until the context ends.
func (f *Follower) Run(ctx context.Context) {
	for {
		f.pollPrimary(ctx)
		f.pollReplica(ctx)
		f.verdict.Store(&verdict{reached: f.reached, refusal: f.judge()})
		if err := retry.Sleep(ctx, pollEvery); err != nil {
			return
		}
	}
}

func (f *Follower) pollPrimary(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	now := sighting{at: time.Now(), counted: f.Counted()}
	var err error
	if now.Standing, err = f.Primary(ctx); err != nil {
		return // the breaker reports it
	}
	if now.counted.IsZero() && now.Epoch == f.last.Epoch {
		now.counted = f.last.counted
	}
	f.last = now
	if len(f.pending) == maxPending {
		f.pending = f.pending[1:]
	}
	f.pending = append(f.pending, now)
}

func (f *Follower) pollReplica(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	replica, err := f.Replica(ctx)
	if err != nil {
		return // the breaker reports it
	}
	f.replica = replica
	for i, s := range slices.Backward(f.pending) {
		if replica.Database == s.Database && replica.Place.Reached(s.Place) {
			f.reached = s
			f.pending = f.pending[i+1:]
			return
		}
	}
}

// judge ignores the replica's present timeline, so that it goes on answering once it is promoted.
func (f *Follower) judge() error {
	switch {
	case f.last.at.IsZero(), f.replica == postgres.Standing{}:
		return errUnproven
	case f.replica.Database != f.last.Database:
		return refuse("it is not a standby of this database")
	case f.replica.Epoch < f.last.Epoch:
		return refuse("it has not caught up since its primary's last restart, restore or move of slots")
	case f.replica.Erased < f.last.Erased:
		return refuse("it lacks the last erasure")
	case f.last.at.Sub(f.reached.at) > f.MaxLag, f.replica.Place.Bytes < f.reached.Place.Bytes:
		return refuse("it trails its primary by more than visibility.cache")
	default:
		return nil
	}
}
