package fallback

import (
	"context"
	"errors"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
)

// TurnOfEdges returns the turn of a page's own reactions while the caches are strained. Only a lenient caller can do
// without them, and not if it must see a write: one that its version tokens name, or that has just been made here.
func TurnOfEdges(ctx context.Context, edges []likes.Edge, seen []likes.Version, justWritten func(likes.Edge) bool) Turn {
	if !likes.IsLenient(ctx) || len(seen) > 0 || slices.ContainsFunc(edges, justWritten) {
		return Wait
	}
	return Soon
}

// ReadEdges is like [store.ReadRegisters] for the edges of any users.
func ReadEdges(ctx context.Context, db store.RegisterReader, edges []likes.Edge, out []likes.Register) error {
	for len(edges) > 0 {
		run := slices.IndexFunc(edges, func(e likes.Edge) bool { return e.User != edges[0].User })
		if run < 0 {
			return store.ReadRegisters(ctx, db, edges, out)
		}
		if mixed, ok := db.(store.MixedReader); ok {
			return mixed.MixedRegisters(ctx, edges, out)
		}
		if err := store.ReadRegisters(ctx, db, edges[:run], out); err != nil {
			return err
		}
		edges = edges[run:]
		out = out[run:]
	}
	return nil
}

// CountBusy returns the number of answers that got no turn.
func CountBusy[V any](answers []localcache.Answer[V]) (n int) {
	for i := range answers {
		if errors.Is(answers[i].Err, ErrBusy) {
			n++
		}
	}
	return n
}
