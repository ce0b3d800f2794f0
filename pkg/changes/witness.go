package changes

import (
	"context"
	"strconv"
	"sync"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

// A restored base backup or disk snapshot keeps its timeline, and looks like a restart of Postgres. A server that was
// stopped meanwhile tells the two apart by [Feed.WitnessFile]. Without that file, a loss cannot be ruled out.

// epochNote is the key of the stored note that holds the first database's epoch as a server last saw it.
// Every start of Postgres raises the epoch.
const epochNote = "feed epoch"

// loadWitness has the feed compared with the end that this instance saw before it stopped. It returns the id of that feed,
// or 0 if the file is missing or is itself a restored copy.
func (f *Feed) loadWitness() (feed int64) {
	saved, found, copied := readEndFile(f.WitnessFile)
	if !found {
		return 0
	}
	f.seen.Store(&saved.End)
	if copied {
		return 0
	}
	return saved.End.Feed
}

// restartWatch expires the cursors if Postgres has restarted while no server watched, unless a witness file vouches for the feed.
type restartWatch struct {
	feed      *Feed
	witnessed int64  // see loadWitness
	epoch     string // "" until the first check has passed
	warning   sync.Once
}

func (w *restartWatch) check(ctx context.Context) error {
	f := w.feed
	if f.WitnessFile == "" {
		return nil
	}
	if _, ok := f.Databases[0].(store.SlotMaps); !ok {
		w.warning.Do(func() {
			f.Log.Warn("the database does not implement store.SlotMaps, so the change feed may not notice a failover or a restore")
		})
		return nil
	}
	epoch := strconv.FormatInt(f.epoch.Load(), 10)
	if epoch == w.epoch {
		return nil
	}
	if w.epoch == "" {
		if err := w.checkUnwatched(ctx, epoch); err != nil {
			return err
		}
	}
	if err := f.Databases[0].Tables().SetNote(ctx, epochNote, epoch); err != nil {
		return err
	}
	w.epoch = epoch
	return nil
}

func (w *restartWatch) checkUnwatched(ctx context.Context, epoch string) error {
	f, notes := w.feed, w.feed.Databases[0].Tables()
	h, err := f.head(ctx)
	if err != nil || h.End.Feed == w.witnessed || f.expired.Load() {
		return err
	}
	before, err := notes.Note(ctx, epochNote)
	if err != nil || before == "" || before == epoch {
		return err
	}
	if f.Worker {
		return lifecycle.ErrSkipped // an API server with a witness file may yet return
	}
	if err := retry.Sleep(ctx, leaseTTL); err != nil { // a server that was watching may still be reconnecting
		return err
	}
	after, err := notes.Note(ctx, epochNote)
	if err != nil || after != before {
		return err
	}
	return f.doubt(ctx, h.End.Feed)
}
