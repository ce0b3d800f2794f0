package reactioncache

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// The worker drops markers beyond maxQueued or maxWait, so that it reads only for users who are still there. A user's next
	// feed queues the marker again.
	maxQueued, maxWait = 64, 250 * time.Millisecond
	// headStart delays the worker, so that the feed that queues a marker finishes its own lookups first. That feed is already the
	// slowest of its visit.
	headStart = 20 * time.Millisecond
)

// marked is a user whose marker waits for fingerprints.
type marked struct {
	user   likes.UserID
	marker Set
	items  func(context.Context, likes.UserID) ([]likes.Item, error)
	due    time.Time
}

// isIn reports whether an entry is still the same marker, perhaps with more notes.
func (m marked) isIn(entry Set) bool { return strings.HasPrefix(string(entry), string(m.marker)) }

// markerQueue holds the markers that wait for fingerprints, at most one for each user.
type markerQueue struct {
	waiting chan marked
	users   sync.Map
	backoff backoff
	known   knownMarkers
}

func newMarkerQueue() *markerQueue {
	return &markerQueue{waiting: make(chan marked, maxQueued), backoff: newBackoff(), known: newKnownMarkers()}
}

// offer queues a marker, unless its user is postponed or already queued, or the queue is full.
func (q *markerQueue) offer(m marked) {
	if q.backoff.skips(m.user) {
		return
	}
	_, queued := q.users.LoadOrStore(m.user, struct{}{})
	if queued {
		return
	}
	m.due = time.Now().Add(headStart)
	select {
	case q.waiting <- m:
	default:
		q.users.Delete(m.user)
	}
}

// run handles one marker at a time, until the context ends.
func (q *markerQueue) run(ctx context.Context, handle func(context.Context, marked) error) {
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-q.waiting:
			if retry.Sleep(ctx, time.Until(m.due)) != nil {
				return
			}
			err := handle(ctx, m)
			if errors.Is(err, errTooLong) {
				q.backoff.postpone(m.user, maxAge)
			} else if err != nil {
				q.backoff.postpone(m.user, retryAfter)
			}
			q.users.Delete(m.user)
		}
	}
}

// addFingerprints reads a user's items, and replaces the marker by a set with their fingerprints.
//
// It reads without a lease, which feeds would take for a miss. The marker does the lease's job: if it is still there
// afterwards, it has a note of every write that the read may have missed, and no erasure has evicted it.
func (c *Cache) addFingerprints(ctx context.Context, m marked) error {
	if time.Since(m.due) > maxWait {
		return nil
	}
	defer c.markers.known.forget(m.user)
	if !m.isIn(c.Last(ctx, m.user)) {
		return nil
	}
	items, err := m.items(ctx, m.user)
	if err != nil {
		return err
	}
	if !m.isIn(c.Last(ctx, m.user)) {
		return nil
	}
	return c.replaceMarker(context.WithoutCancel(ctx), m, items) // the cache has its own timeout
}

var errMarkerGone = errors.New("the marker was replaced")

func (c *Cache) replaceMarker(ctx context.Context, m marked, items []likes.Item) error {
	users := []likes.UserID{m.user}
	lease := newLease()
	var taken [1]store.CachedSet
	c.shared.TakeSets(ctx, users, lease, taken[:])
	marker := parse(taken[0].Data)
	if taken[0].Err != nil || !m.isIn(marker) {
		_, _ = c.Drop(ctx, users) // the lease's key names a user who may be erased; on failure, it expires
		return errMarkerGone
	}
	var failed [1]error
	c.shared.PutSets(ctx, users, lease, []string{string(marker.withFingerprints(items))}, failed[:])
	return failed[0]
}
