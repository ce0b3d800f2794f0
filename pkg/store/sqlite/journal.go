package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
)

const selectJournal statement = "SELECT revision, bucket FROM likectl_journal WHERE revision > ? ORDER BY revision"

// FollowJournal implements [journal.Store]. Revisions have no gaps, except where rows were trimmed.
func (s *Store) FollowJournal() journal.Reader {
	var last int64
	return func(ctx context.Context) (buckets []journal.Bucket, err error) {
		end := last
		err = s.read(ctx, "read the journal", func(r *conn) error {
			r.bind(last)
			return r.query(ctx, selectJournal, 1, func(v []driver.Value) {
				end, buckets = number(v[0]), append(buckets, journal.Bucket(number(v[1]))) //nolint:gosec // the triggers store only valid buckets
			})
		})
		if err != nil {
			return nil, err
		}
		if end-last != int64(len(buckets)) {
			buckets = []journal.Bucket{journal.All}
		}
		last = end
		return buckets, nil
	}
}

// EraseInJournal replaces a user's bucket by [journal.AllUsers]. As the last step before a receipt, it also
// empties the WAL, and returns ErrNotYet while a reader prevents that.
func (s *Store) EraseInJournal(ctx context.Context, user likes.UserID) error {
	err := s.write(ctx, "erase a user in the journal", func(ctx context.Context, w *conn) error {
		w.bind(int64(journal.AllUsers), int64(journal.OfUser(user)))
		return w.query(ctx, "UPDATE likectl_journal SET bucket = ? WHERE bucket = ? RETURNING 1", 1, func([]driver.Value) { s.wal.erased = true })
	})
	if err != nil {
		return err
	}
	return s.emptyWAL(ctx)
}
