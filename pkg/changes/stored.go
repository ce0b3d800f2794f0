package changes

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// walkStored visits the stored entries in the order in which they pass through the tables, so that none that moves
// meanwhile is missed. pages returns the range of the pages to visit.
func (f *Feed) walkStored(ctx context.Context, pages func() (outbox.Range, error), visit func([]outbox.Entry) error) error {
	packed := func(r outbox.Row) error { _, entries := outbox.Decode(r.Data); return visit(entries) }
	for _, db := range f.Databases {
		if err := outbox.Walk(ctx, db, outbox.All(tables.Outbox), packed); err != nil {
			return err
		}
	}
	if err := outbox.Walk(ctx, f.Databases[0], outbox.All(tables.HeldChanges), packed); err != nil {
		return err
	}
	r, err := pages()
	if err != nil {
		return err
	}
	return outbox.Walk(ctx, f.Databases[0], r, func(r outbox.Row) error { return visit(pageOf(r).entries) })
}

func allPages() (outbox.Range, error) { return outbox.All(tables.ChangePages), nil }

// Eraser removes users whose erasure has finished from the feed. It implements erase.Copies.
type Eraser struct {
	Feed *Feed
	// Runs means that this process runs the feed's jobs. Otherwise Erase does their work, unless another process does.
	Runs bool
}

// Erase returns [likes.ErrNotYet] until the feed no longer names the user.
func (e Eraser) Erase(ctx context.Context, user likes.UserID) error {
	on, err := e.Feed.Databases[0].Recording(ctx)
	if !on {
		return err
	}
	if !e.Runs {
		err = e.Feed.Settle(ctx)
	}
	if err == nil {
		err = e.Feed.eraseHeld(ctx, user)
	}
	if err == nil {
		err = e.Feed.checkErased(ctx, user, false)
	}
	if err != nil {
		return err
	}
	return e.Feed.eraseOrphans(ctx, user)
}

// Search reads the whole feed, and returns [likes.ErrNotYet] if it names the user.
func (e Eraser) Search(ctx context.Context, user likes.UserID) error {
	return e.Feed.checkErased(ctx, user, true)
}

var errStillNamed = likes.Errorf(likes.ErrNotYet, "it still names the user")

func names(e outbox.Entry, user likes.UserID) bool {
	return e.User == user && !e.Anonymous && !e.Counter.IsTally()
}

// checkErased returns [likes.ErrNotYet] if the feed still names a user whose erasure has finished. Unless thorough is
// set, it skips the pages that the cleanup job has handled: that job anonymizes the erasure's own entries last.
func (f *Feed) checkErased(ctx context.Context, user likes.UserID, thorough bool) error {
	pages := func() (outbox.Range, error) {
		cleaned, err := LoadJob[cleaner](ctx, f, cleanerJob)
		if err != nil {
			return outbox.Range{}, err
		}
		h, err := LoadJob[head](ctx, f, sequencerJob)
		return outbox.Range{Table: tables.ChangePages, From: cleaned.State.Scrubbed + 1, To: h.State.LastErased}, err
	}
	if thorough {
		pages = allPages
	}
	return f.walkStored(ctx, pages, func(entries []outbox.Entry) error {
		if slices.ContainsFunc(entries, func(e outbox.Entry) bool { return names(e, user) }) {
			return errStillNamed
		}
		return nil
	})
}

// WalkItems visits the item of every change that a consumer can still read.
func (f *Feed) WalkItems(ctx context.Context, visit func(likes.ItemID)) error {
	return f.walkStored(ctx, allPages, func(entries []outbox.Entry) error {
		for _, e := range f.withTotals(entries) {
			if e.Flipped() {
				visit(e.Item.ID)
			}
		}
		return nil
	})
}

// VoidEvents keeps the top lists from counting the views of items that are deleted. No server may be running.
func (f *Feed) VoidEvents(ctx context.Context, deleted func(likes.ItemID) bool) error {
	f.Alone = true // a killed server may have left its leases
	if err := f.Settle(ctx); err != nil {
		return err
	}
	return outbox.Rewrite(ctx, f.Databases[0], tables.ChangePages, func(r outbox.Row) []byte {
		p := pageOf(r)
		for i, e := range p.entries {
			if e.Counter.IsTally() && deleted(e.Item.ID) {
				p.entries[i].After = outbox.NotLiked
			}
		}
		return p.row().Data
	})
}

// eraseHeld anonymizes an erased user in the entries that a migration holds back. The cleanup job cannot do that,
// because it learns of an erasure from one tier, and the other tier's entries may come later.
func (f *Feed) eraseHeld(ctx context.Context, user likes.UserID) error {
	return outbox.Rewrite(ctx, f.Databases[0], tables.HeldChanges, func(r outbox.Row) (data []byte) {
		kind, entries := outbox.Decode(r.Data)
		if !(page{entries: entries}).anonymize(map[likes.UserID]bool{user: true}, f.Hasher()) {
			return r.Data
		}
		for _, e := range entries {
			data = e.Append(data)
		}
		return kind.Row(data)
	})
}
