package changes

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/dchest/siphash"

	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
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
	t := trimmer{job: j, budget: newCleanBudget()}
	budget := newCleanBudget()
	for {
		if err := t.trim(ctx); err != nil {
			return err
		}
		if err := f.scrub(ctx, j, budget, t.trim); err != nil {
			return err
		}
		f.behind.Delete(j.id)
		j.Succeeded(ctx)
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// scrub anonymizes all feed entries of newly erased users. An erasure adds entries of its own to the feed, and scrub
// first reads those entries to learn who was erased. It then rewrites the feed from oldest to newest. The erasure's
// entries are thus anonymized last, and still identify the user if scrub is interrupted and has to start again.
//
// A pass over a large feed takes minutes, so scrub calls trim after each step. It holds no page then that it could write back.
func (f *Feed) scrub(ctx context.Context, j *Job[cleaner], budget *pace.Share, trim func(context.Context) error) error {
	h, err := f.head(ctx)
	if err != nil || h.LastErased <= j.State.Scrubbed {
		return err
	}
	pages := outbox.Range{Table: tables.ChangePages, From: j.State.Scrubbed + 1, To: h.LastErased}
	erased := map[likes.UserID]bool{}
	err = f.inSteps(ctx, budget, pages, func(rows []outbox.Row) error {
		for _, row := range rows {
			pageOf(row).addErasedUsers(erased)
		}
		return trim(ctx)
	})
	if err != nil {
		return err
	}
	pages.From = 0
	err = f.inSteps(ctx, budget, pages, func(rows []outbox.Row) error {
		if err := f.anonymize(ctx, j, rows, erased); err != nil {
			return err
		}
		return trim(ctx)
	})
	if err != nil {
		return err
	}
	j.State.Scrubbed = h.LastErased
	return j.Save(ctx, outbox.Edit{})
}

// scrubNow is scrub for a command, whose user waits. A command does not know the retention, so it must not trim.
func (f *Feed) scrubNow(ctx context.Context, j *Job[cleaner]) error {
	return f.scrub(ctx, j, &pace.Share{OneIn: 1}, context.Context.Err)
}

func (f *Feed) anonymize(ctx context.Context, j *Job[cleaner], rows []outbox.Row, users map[likes.UserID]bool) error {
	hash := f.Hasher()
	var rewritten []outbox.Row
	for _, row := range rows {
		p := pageOf(row)
		changed := p.anonymize(users, hash)
		if changed {
			rewritten = append(rewritten, p.row())
		}
	}
	if len(rewritten) == 0 {
		return nil
	}
	return j.Save(ctx, outbox.Edit{Put: rewritten, Wipe: true}) // any step may be the one that a receipt waits for
}

func (p page) addErasedUsers(users map[likes.UserID]bool) {
	for _, e := range p.entries {
		if e.Erased() && !e.Anonymous {
			users[e.User] = true
		}
	}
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
