package changes

import (
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/outbox"
)

// withTotals appends a like and its unlike, both without a user, for each starting total that has changed a count. The
// pair brings the new count to consumers, and cancels out in those that copy or sum edges.
func (f *Feed) withTotals(entries []outbox.Entry) []outbox.Entry {
	imported, undated := outbox.Counted(store.Add{Event: store.StartingEvent()}), outbox.LikedAt(likes.Undated())
	for set, tally := range f.StartingTotals {
		hash, now := f.Hasher(), likes.ClockAt(time.Now(), 0)
		for i, e := range entries {
			if e.Counter != tally {
				continue
			}
			like := outbox.Entry{
				Edge:  likes.Edge{Counter: set, Item: e.Item, User: likes.UserID(hash(e))},
				Clock: now + likes.Clock(i), Before: outbox.NotLiked, After: undated, Cause: likes.ByMerge, Anonymous: true,
			}
			if e.User == imported.User {
				like.Cause = likes.ByImport
			}
			unlike := like
			unlike.Before, unlike.After = like.After, like.Before
			entries = append(entries, like, unlike)
		}
	}
	return entries
}
