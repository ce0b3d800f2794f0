package importer

import (
	"context"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// A like is contested if an earlier import has stored an unlike or another vote with the same time. That happens after a
// wrong mapping, and with a table that changes a vote in place. Neither row is newer, so only a repair can settle it.

const (
	// maxContested limits the likes that are kept for [Import.Contested].
	maxContested = 10_000
	// plainSample is the number of superseded likes that are looked up in an input without votes and actions. Its rows cannot
	// change in place, and a wrong mapping shows in any sample. Looking up all would double the time of a repeated import.
	plainSample = 20_000
)

// SetInspectorWith lets the import find contested likes. Call it before Run.
func (i *Import) SetInspectorWith(inspector store.Inspector) { i.inspector = inspector }

// observeChanges notes whether the row just read shows that the input's rows can change in place.
func (i *Import) observeChanges(m *likes.Mutation) {
	if !i.changesInPlace.Load() && (i.reader.schema.present[action] || len(i.reader.config.Groups[m.Edge.Counter]) > 0) {
		i.changesInPlace.Store(true)
	}
}

// keepContested keeps those superseded likes that have lost to an unlike with the same time.
func (i *Import) keepContested(ctx context.Context, superseded []likes.Mutation) {
	if i.inspector == nil || len(superseded) == 0 {
		return
	}
	if i.lookedUp.Add(int64(len(superseded))) > plainSample && !i.changesInPlace.Load() {
		return
	}

	stored, err := i.inspector.StoredEdges(ctx, edgesOf(superseded))
	if err != nil { // the rows are imported all the same
		return
	}

	i.mu.Lock()
	defer i.mu.Unlock()
	for n, m := range superseded {
		s := stored[n]
		bothUndated := isUndated(&m) && s.Clock < firstDated
		sameTime := bothUndated || s.Clock.Micros() == m.Fixed.Micros()
		if sameTime && s.Clock != 0 && !s.Liked && len(i.contested) < maxContested {
			i.contested = append(i.contested, m)
		}
	}
}

// Contested returns the number of contested likes, up to a limit. It leaves out those that a later row of the input has
// undone. Call it after Run.
func (i *Import) Contested(ctx context.Context) (n int64, err error) {
	text := i.reader.config.Text
	texts, err := i.codec().TextsOf(ctx, edgesOf(i.contested))
	if err != nil {
		return 0, err
	}

	// The ranks know text ids by their handles.
	for _, m := range i.contested {
		if text.Users {
			m.Edge.User = likes.UserID(ids.Handle(texts[int64(m.Edge.User)]))
		}
		if text.Items {
			m.Edge.Item.ID = likes.ItemID(ids.Handle(texts[int64(m.Edge.Item.ID)]))
		}
		if !i.reader.ranks.undone(&m) {
			n++
		}
	}
	return n, nil
}

func edgesOf(ms []likes.Mutation) []likes.Edge {
	edges := make([]likes.Edge, len(ms))
	for n, m := range ms {
		edges[n] = m.Edge
	}
	return edges
}
