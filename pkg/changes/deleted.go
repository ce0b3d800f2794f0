package changes

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// An operator may delete edges with SQL. A trigger reports them like those of an erasure. Their user may
// also be left without edges, so that a later erasure adds no entry from which the cleanup job could learn of it.

// decode returns the kind and the entries of a row from database n's outbox. It turns the deletion of an edge into a
// plain unlike, unless the database has recorded an erasure of its user.
func (f *Feed) decode(ctx context.Context, n int, row outbox.Row) (kind outbox.Kind, entries []outbox.Entry, byHand bool, err error) {
	kind, entries = outbox.Decode(row.Data)
	users := map[int64]bool{}
	for _, e := range entries {
		if kind == outbox.SQL && e.Erased() {
			users[int64(e.User)] = true
		}
	}
	if len(users) == 0 {
		return kind, entries, false, nil
	}
	kept, err := notErased(ctx, f.Databases[n], users)
	now := likes.ClockAt(time.Now(), 0)
	for i, e := range entries {
		if e.Erased() && kept[int64(e.User)] {
			entries[i].Clock, entries[i].Cause, byHand = now, likes.ByImport, true
		}
	}
	return kind, entries, byHand, err
}

// notErased returns the users of whom a database has recorded no erasure or merge.
func notErased(ctx context.Context, db Database, users map[int64]bool) (map[int64]bool, error) {
	byHash, keys, kept := map[tables.Row]int64{}, make([]tables.Row, 0, len(users)), make(map[int64]bool, len(users))
	for u := range users {
		hash := db.HashUser(likes.UserID(u))
		key := tables.Row{Bytes: string(hash[:])}
		byHash[key], keys, kept[u] = u, append(keys, key), true
	}
	erased, err := db.Tables().Get(ctx, tables.Erasures, keys)
	for _, row := range erased {
		delete(kept, byHash[tables.Erasures.Key(row)])
	}
	return kept, err
}

// eraseOrphans handles an erased user whose entries may have outlived their edges. If the feed still names the user, it
// adds the entry that the erasure would have written, and returns [likes.ErrNotYet].
func (f *Feed) eraseOrphans(ctx context.Context, user likes.UserID) error {
	h, err := LoadJob[head](ctx, f, sequencerJob)
	if err != nil || h.State.LastOrphan == 0 {
		return err
	}
	return outbox.Walk(ctx, f.Databases[0], outbox.Range{Table: tables.ChangePages, To: h.State.LastOrphan}, func(r outbox.Row) error {
		entries := pageOf(r).entries
		i := slices.IndexFunc(entries, func(e outbox.Entry) bool { return names(e, user) })
		if i < 0 {
			return nil
		}
		kind := outbox.SQL
		if h.State.Sources[0].Registers {
			kind = outbox.Registers
		}
		if err := f.add(ctx, kind, outbox.Entry{Edge: entries[i].Edge, Clock: store.Gone, Before: outbox.NotLiked, After: outbox.NotLiked}); err != nil {
			return err
		}
		return errStillNamed
	})
}
