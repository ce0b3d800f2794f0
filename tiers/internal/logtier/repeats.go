package logtier

import (
	"context"

	"likectl/pkg/event"
	"likectl/pkg/ladder"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/tiers/internal/repeats"
)

// mayRepeat reports whether a new like may repeat a stored one whose time it does not carry.
func (o *operation) mayRepeat() bool {
	if !o.issued || o.Op != likes.Set {
		return false
	}
	hasOtherTime := o.known.Liked && !o.changed && !o.LikedAt.Equal(o.known.LikedAt)
	return o.known.err != nil || hasOtherTime
}

// keepLikedAt gives a window's repeated likes their stored times; see [event.Event.MayRepeat].
//
// The result depends on the order in which records arrive, so only the region that accepted a like decides. It appends
// the corrected like to the log with the next higher clock, and every other reader applies that as usual.
func (l *lane) keepLikedAt(ctx context.Context, writes []store.Write) error {
	if len(l.mayRepeat) == 0 {
		return nil
	}

	// The read uses the connection that is reserved for this lane. In a burst, it would otherwise take one from the feeds.
	ctx, cancel := context.WithTimeout(store.Passing(ctx), commitTimeout)
	defer cancel()
	times, err := repeats.Times(l.ops, l.mayRepeat, func(edges []likes.Edge, out []store.EdgeAt) error {
		return l.guard.Do(ctx, func(ctx context.Context) error {
			return l.db.EdgesAt(ctx, l.topic, edges, tables.Map(edges, l.layout.Partition), out)
		})
	})
	if ladder.Refused(err) { // reported as a failed write, it would keep the breaker open
		return err
	}

	var corrected []likes.Mutation
	for i := range writes {
		w := &writes[i]
		at, repeated := times[w.Edge]
		if repeated && w.Cause == likes.ByRequest && !at.Equal(w.LikedAt) && w.Clock < likes.MaxClock {
			w.Clock++ // less than a microsecond, so that the user's next write still wins
			w.LikedAt = at
			corrected = append(corrected, likes.Mutation{Op: likes.Set, Edge: w.Edge, Fixed: w.Clock, LikedAt: at})
		}
	}

	if err == nil {
		err = event.AppendTo(ctx, l.backs.Log, l.layout, corrected, nil)
	}
	if err != nil { // hide the error's kind: no record is at fault, and the window is not applied
		return likes.Errorf(likes.ErrUnavailable, "keep the times of repeated likes: %s", err.Error())
	}
	return nil
}
