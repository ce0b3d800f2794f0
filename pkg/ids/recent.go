package ids

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/lifecycle"
)

const (
	// maxRecent limits the entries that are kept for a failover.
	maxRecent = 1 << 15
	// recentPause is the time between two checks for a failover.
	recentPause   = 100 * time.Millisecond
	recentTimeout = 10 * time.Second
)

// recent keeps the entries that this process has stored lately, and stores them again when the database may have lost
// commits. Likes that have only their keys can outlive such a loss: in a spool, in the log, or because they were written
// before an instance had noticed. It is safe after an erasure, because a store never takes an erased user's text.
type recent struct {
	to      Store
	journal *journal.Follower
	stop    context.CancelFunc
	running sync.WaitGroup

	// restoring is held while entries are taken out to be stored again.
	restoring sync.Mutex

	mu      sync.Mutex
	entries []stored
	oldest  journal.Packed // no entry's stamp is earlier
}

type stored struct {
	Entry
	before journal.Stamp
}

func startRecent(to Store, f *journal.Follower, log *slog.Logger) *recent {
	ctx, stop := context.WithCancel(context.Background()) //nolint:forbidigo // it runs until close
	r := &recent{to: to, journal: f, stop: stop}
	job := lifecycle.Job{
		Name:    "recent text ids",
		Warning: "text ids that a failover may have lost are not stored again yet; retrying",
		Log:     log,
		Every:   recentPause,
	}
	r.running.Go(func() { job.Run(ctx, r.storeAgain) })
	return r
}

func (r *recent) close() {
	r.stop()
	r.running.Wait()
}

// store calls [Store.AddNames], and keeps the result.
func (r *recent) store(ctx context.Context, wanted []Entry) ([]Entry, error) {
	before := r.journal.View().Stamp
	entries, err := r.to.AddNames(ctx, distinct(wanted))
	r.keep(entries, before)
	return entries, err
}

func (r *recent) keep(entries []Entry, before journal.Stamp) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.oldest = min(r.oldest, before.Pack())
	for _, e := range entries {
		if e.Text != "" {
			r.entries = append(r.entries, stored{e, before})
		}
	}
	r.entries = r.entries[max(len(r.entries)-maxRecent, 0):]
}

// complete adds to the entries that were found for the ascending keys those that the database has lost, and stores them
// again. A reader can meet their likes before the journal has reported the failover.
func (r *recent) complete(ctx context.Context, keys []int64, found []Entry) ([]Entry, error) {
	var known []Entry
	r.restoring.Lock()
	r.mu.Lock()
	for _, e := range r.entries {
		if _, ok := slices.BinarySearch(keys, e.Key); ok {
			known = append(known, e.Entry)
		}
	}
	r.mu.Unlock()
	r.restoring.Unlock()
	_, lost := Split(known, KeysOf(found))
	if len(lost) == 0 {
		return found, nil
	}
	restored, err := r.store(ctx, lost)
	return append(found, restored...), err
}

// storeAgain stores the entries that are in doubt. Those that fail stay in doubt.
func (r *recent) storeAgain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, recentTimeout)
	defer cancel()
	r.restoring.Lock()
	defer r.restoring.Unlock()
	var err error
	for part := range slices.Chunk(r.takeDoubtful(), maxBatch) {
		if err == nil {
			_, err = r.store(ctx, part)
		}
		if err != nil {
			r.keep(part, journal.Stamp{})
		}
	}
	return err
}

// takeDoubtful removes and returns the entries from before the last [journal.All]. It also forgets those that the database
// has kept for [journal.MaxAge]. Only polls count for that age, so entries outlast an outage.
func (r *recent) takeDoubtful() (doubtful []Entry) {
	view := r.journal.View()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !view.Unchanged(r.oldest.Stamp(), journal.All) {
		r.oldest = view.Pack()
		r.entries = slices.DeleteFunc(r.entries, func(e stored) (lost bool) {
			if lost = !view.Unchanged(e.before, journal.All); lost {
				doubtful = append(doubtful, e.Entry)
			}
			return lost
		})
	}
	for len(r.entries) > 0 && view.At-view.Age(r.entries[0].before)-r.entries[0].before.At > journal.MaxAge {
		r.entries[0], r.entries = stored{}, r.entries[1:]
	}
	return distinct(doubtful)
}
