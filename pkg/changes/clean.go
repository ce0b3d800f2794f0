package changes

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/dchest/siphash"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/tables"
)

// cleaner is the state of the cleanup job, which deletes old pages and anonymizes the entries of erased users.
type cleaner struct {
	// Scrubbed is the feed position up to which all erasures have been processed.
	Scrubbed int64
}

func (f *Feed) clean(ctx context.Context, j *Job[cleaner]) error {
	if err := f.reportTotals(ctx); err != nil {
		return err
	}
	for {
		if err := f.trim(ctx, j); err != nil {
			return err
		}
		began := time.Now()
		if err := f.scrub(ctx, j); err != nil {
			return err
		}
		f.behind.Delete(j.id)
		j.Succeeded(ctx)
		// Anonymizing reads the whole feed. Pause, so that the next pass can handle several erasures at once.
		if err := retry.Sleep(ctx, max(time.Second, 5*time.Since(began))); err != nil {
			return err
		}
	}
}

// trim deletes the pages that are older than the retention.
func (f *Feed) trim(ctx context.Context, j *Job[cleaner]) error {
	oldest := time.Now().Add(-f.Retention).UnixMicro()
	for limit := 1; ; limit = min(8*limit, 512) {
		rows, err := f.Databases[0].ReadRows(ctx, outbox.All(tables.ChangePages), limit)
		n := 0
		for n < len(rows) && pageOf(rows[n]).stamp < oldest {
			n++
		}
		if n > 0 {
			err = j.Save(ctx, outbox.Edit{Delete: []outbox.Range{{Table: tables.ChangePages, To: rows[n-1].ID}}})
		}
		if err != nil || n < limit {
			return err
		}
	}
}

// scrub anonymizes all feed entries of newly erased users. An erasure adds entries of its own to the feed, and scrub
// first reads those entries to learn who was erased. It then rewrites the feed from oldest to newest. The erasure's
// entries are thus anonymized last, and still identify the user if scrub is interrupted and has to start again.
func (f *Feed) scrub(ctx context.Context, j *Job[cleaner]) error {
	h, err := f.head(ctx)
	if err != nil || h.LastErased <= j.State.Scrubbed {
		return err
	}
	walk := func(from int64, visit func(page) error) error {
		pages := outbox.Range{Table: tables.ChangePages, From: from, To: h.LastErased}
		return outbox.Walk(ctx, f.Databases[0], pages, func(r outbox.Row) error { return visit(pageOf(r)) })
	}
	erased, hash := map[likes.UserID]bool{}, f.Hasher()
	err = walk(j.State.Scrubbed+1, func(p page) error {
		for _, e := range p.entries {
			if e.Erased() && !e.Anonymous {
				erased[e.User] = true
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	var rewritten []outbox.Row
	err = walk(0, func(p page) (err error) {
		if p.anonymize(erased, hash) {
			rewritten = append(rewritten, p.row())
		}
		if len(rewritten) == 50 {
			err, rewritten = j.Save(ctx, outbox.Edit{Put: rewritten}), nil
		}
		return err
	})
	if err != nil {
		return err
	}
	j.State.Scrubbed = h.LastErased
	return j.Save(ctx, outbox.Edit{Put: rewritten, Wipe: true})
}

func (p page) anonymize(users map[likes.UserID]bool, hash func(outbox.Entry) uint64) (changed bool) {
	for i, e := range p.entries {
		if users[e.User] && names(e, e.User) {
			p.entries[i].User, p.entries[i].Anonymous, changed = likes.UserID(hash(e)), true, true
		}
	}
	return changed
}

// Hasher returns a function that computes a keyed hash of an entry's edge or event. Anonymizing an entry does not
// change the result, because the hash is then stored in place of the user id.
func (f *Feed) Hasher() func(outbox.Entry) uint64 {
	key := f.Databases[0].HashUser(-1) // no user has this id, so its hash serves as a secret key
	k0, k1 := binary.LittleEndian.Uint64(key[:]), binary.LittleEndian.Uint64(key[8:])
	return func(e outbox.Entry) uint64 {
		if e.Anonymous {
			return uint64(e.User)
		}
		identity := outbox.Entry{Edge: e.Edge}
		if e.Counter.IsTally() {
			identity.Clock = e.Clock
		}
		return siphash.Hash(k0, k1, identity.Append(make([]byte, 0, outbox.EntrySize)))
	}
}
