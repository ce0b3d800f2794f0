package tier4

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// While a service moves to a topic with more partitions, both topics have records for the same edges. If a window from
// each topic read the same old state of an edge, both windows would count the change. So in each database, only one topic
// at a time may change edges. That period is the topic's turn:
//
//   - A window may change edges only if its database snapshot shows that its topic has the turn.
//   - When a topic takes the turn, the database rejects the other topic's running windows ([store.TopicTurns]).
//   - Before a process reads the edge store, it copies the other topic's redo records there.

// minTurn is the minimum length of a topic's turn. It lets the topic commit some windows before the other topic takes over.
const minTurn = 500 * time.Millisecond

// errNoTurn means that only another topic may change edges for now. It is a registersError so that it does not open the
// database's circuit breaker.
var errNoTurn = registersError{likes.Errorf(likes.ErrOverloaded, "another topic is being counted; nothing was applied")}

func (l *Ledger) hasTurn(snap *store.CountSnapshot) bool {
	return snap.Turn == "" || snap.Turn == l.cfg.Topic
}

// ReadCounts implements [store.CountLedger]. If q.Redo is set, it also ensures that the edge store holds every edge that
// other topics had committed as of the snapshot.
func (l *Ledger) ReadCounts(ctx context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	snap, err := l.Database.ReadCounts(ctx, q)
	if err == nil && q.Redo {
		err = l.flushOthers(ctx, &snap)
	}
	return snap, err
}

// readInTurn reads the snapshot for a window that changes edges. Topics take turns changing edges. If it is another
// topic's turn, readInTurn first tries to take over.
func (l *Ledger) readInTurn(ctx context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	snap, err := l.Database.ReadCounts(ctx, q)
	if turns := l.cfg.Turns; turns != nil && err == nil && !l.hasTurn(&snap) {
		var taken bool
		taken, err = turns.TakeTurn(ctx, l.cfg.Topic, minTurn)
		if taken {
			snap, err = l.Database.ReadCounts(ctx, q)
		}
	}
	switch {
	case err != nil:
		return snap, err
	case !l.hasTurn(&snap):
		return snap, errNoTurn
	default:
		return snap, l.flushOthers(ctx, &snap)
	}
}

// flushOthers copies the redo records of other topics to the edge store. During this topic's turn to change edges, those
// records cannot change, so they are copied only once.
func (l *Ledger) flushOthers(ctx context.Context, snap *store.CountSnapshot) error {
	if snap.Turn == "" || l.hasTurn(snap) && l.flushedIn.Load() == int64(snap.Epoch) {
		return nil
	}
	all, err := l.Placements(ctx)
	for _, other := range all {
		if err != nil || other.Topic == l.cfg.Topic {
			continue
		}
		var theirs store.CountSnapshot
		if theirs, err = l.Database.ReadCounts(ctx, store.CountQuery{Topic: other.Topic, Partitions: upTo(other.Partitions), Redo: true}); err == nil {
			err = l.writeRedo(ctx, theirs.Redo)
		}
	}
	if err == nil && l.hasTurn(snap) {
		l.flushedIn.Store(int64(snap.Epoch))
	}
	return err
}

// otherTopicOpen reports whether another topic may have unapplied records of the same edges.
func (s *Store) otherTopicOpen(ctx context.Context) (bool, error) {
	if s.cfg.Alone == nil || s.cfg.Alone() {
		return false, nil
	}
	all, err := s.ledgers[0].Placements(ctx)
	return len(all) > 1, err
}
