package tier4

import (
	"context"
	"errors"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// UserEdges implements [store.SetSource]. The result may lack the edges of a committed window until [Ledger.Written]
// reports true.
//
// UserEdges fails once the user's erasure has begun, so that erased edges are not cached. The rows that it reads are
// deleted only after the erasure's last window, and no later window would evict the cached copy.
func (l *Ledger) UserEdges(ctx context.Context, user likes.UserID, limit int) (all []store.SlotEdge, err error) {
	edges, ok := l.cfg.Registers.(store.UserEdges)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	snap, err := l.ReadCounts(ctx, store.CountQuery{Topic: l.cfg.Topic, Users: []likes.UserID{user}})
	if err != nil {
		return nil, err
	}
	if snap.ErasureStates[0] != store.NotErased {
		return nil, likes.ErasedError(user)
	}
	err = l.ask(ctx, func(ctx context.Context, _ store.Registers) (err error) {
		all, err = edges.UserEdges(ctx, user, limit)
		return err
	})
	return all, err
}

// outdateEdges invalidates the cached copies of users' edges.
func (l *Ledger) outdateEdges(ctx context.Context) error {
	if db := l.cfg.Edits; db != nil {
		return db.OutdateEdges(ctx)
	}
	return nil
}

// SetGeneration implements [store.SetSource].
func (l *Ledger) SetGeneration(ctx context.Context) (int64, error) {
	if db := l.cfg.Edits; db != nil {
		return db.SetGeneration(ctx)
	}
	return 1, nil
}

// Written reports whether the edge store is known to hold all committed edges of a leased partition.
func (l *Ledger) Written(s store.PartitionLease) bool {
	return l.written(s.Partition, position{s.Epoch, s.Next})
}
