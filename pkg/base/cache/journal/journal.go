// Package journal lets a process cache items, blocks, follows and text ids until they change.
//
// In each database, triggers record every change in a journal table, whichever program makes the change. A
// [Follower] polls these tables. A cache takes a [Stamp] before it reads a row, and stores the stamp with the value.
// If the follower has seen no change to the key since the stamp, the value was still current at the last poll.
// Because the stamp comes first, a change during the read also invalidates the value.
//
// The journal records only the hash bucket of each changed key, so a follower needs a fixed amount of memory. In
// exchange, a change invalidates all cached keys in the same bucket.
package journal

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/likes"
)

// Bucket identifies a group of keys. The keys are of the same kind (item, user or text id), and are equal modulo
// perKind.
type Bucket int32

// perKind is the number of buckets for each kind of key. It is a prime, and must match the triggers of both SQL stores.
const perKind = 262139

// All means that any key may have changed.
const All Bucket = -1

// AllUsers means that any user's blocks and follows may have changed. It replaces the bucket of an erased user, which
// would give away a small id. Earlier releases read it as [All].
const AllUsers Bucket = -2

// OfItem returns the bucket of an item's row.
func OfItem(item likes.Item) Bucket { return bucket(int64(item.ID)) }

// Inserted returns what a [Reader] reports instead of an item's bucket if rows were only inserted. No row that was
// already cached has changed then; see [View.RowUnchanged].
func Inserted(b Bucket) Bucket { return inserts + b }

const inserts = 3 * perKind

// OfUser returns the bucket that covers a user's blocks and follows. It includes blocks in both directions.
func OfUser(user likes.UserID) Bucket { return perKind + bucket(int64(user)) }

// OfName returns the bucket of a text id's key.
func OfName(key int64) Bucket { return 2*perKind + bucket(key) }

func bucket(key int64) Bucket { return Bucket(uint64(key) % perKind) } //nolint:gosec // the result is below perKind

// Store is a database with a journal.
type Store interface {
	// FollowJournal returns a new reader, for one goroutine.
	FollowJournal() Reader
}

// Reader returns the buckets of all changes committed since its last successful call. It returns [All] if it may have
// missed changes. That happens on the first call, after a failover, and when it has fallen too far behind.
type Reader func(ctx context.Context) ([]Bucket, error)

// Stamp records a follower's state just before a row is read. A cache stores it with the row, to detect later changes.
type Stamp struct {
	revision uint64
	// At is the time since the follower was made.
	At time.Duration
}

// Follower knows which buckets have changed. It is safe for concurrent use.
type Follower struct {
	start time.Time

	mu       sync.Mutex // serializes writers
	polled   atomic.Pointer[polled]
	revision atomic.Uint64
	// changed[b+1] is the revision at which bucket b last changed. Index 0 is for the bucket All. From inserts on follow
	// the buckets of items again, without their inserts.
	changed []atomic.Uint64
}

// New returns a follower. Until it is started it knows only the changes passed to Touch.
func New() *Follower {
	f := &Follower{start: time.Now(), changed: make([]atomic.Uint64, 1+4*perKind)}
	f.polled.Store(new(polled))
	return f
}

// polled holds the start time of each database's last successful poll, relative to Follower.start. It is never modified.
type polled struct {
	each   []time.Duration
	oldest time.Duration
}

// Touch marks buckets as changed. A process calls it after its own writes, so that its caches need not wait for the next poll.
func (f *Follower) Touch(buckets ...Bucket) {
	f.mu.Lock()
	defer f.mu.Unlock()
	revision := f.stamp().revision + 1
	f.revision.Store(revision)
	for _, b := range buckets {
		switch {
		case b >= inserts:
			b -= inserts
		case b >= 0 && b < perKind:
			f.changed[inserts+b+1].Store(revision)
		}
		if b != AllUsers {
			f.changed[max(b+1, 0)].Store(revision)
		}
	}
	if slices.Contains(buckets, AllUsers) {
		for user := range likes.UserID(perKind) {
			f.changed[OfUser(user)+1].Store(revision)
		}
	}
}

// View is a snapshot of a follower. Use its Stamp for reads that begin after the snapshot.
type View struct {
	Stamp
	f      *Follower
	polled *polled
}

// View returns a snapshot of the follower's current state.
func (f *Follower) View() View {
	return View{polled: f.polled.Load(), Stamp: f.stamp(), f: f}
}

// Unchanged reports whether bucket b has had no known change since the stamp was taken.
func (v *View) Unchanged(s Stamp, b Bucket) bool {
	return v.f.changed[0].Load() <= s.revision && v.f.changed[b+1].Load() <= s.revision
}

// RowUnchanged is like Unchanged for an item's row that existed when it was read.
func (v *View) RowUnchanged(s Stamp, item likes.Item) bool {
	return v.Unchanged(s, inserts+OfItem(item))
}

// Reported reports whether a change of bucket b itself has become known after the given time. [All] does not count.
func (f *Follower) Reported(b Bucket, after time.Time) bool {
	return f.changed[b+1].Load() > uint64(max(after.Sub(f.start), 0))
}

// AnyReported is like Reported, for all items and users.
func (f *Follower) AnyReported(after time.Time) bool {
	for b := range Bucket(2 * perKind) {
		if f.changed[b+1].Load() != 0 && f.Reported(b, after) {
			return true
		}
	}
	return false
}

// RowReported is like Reported for an item's row that exists.
func (f *Follower) RowReported(item likes.Item, after time.Time) bool {
	return f.Reported(inserts+OfItem(item), after)
}

// Age returns the time since a cached value was read, or was last confirmed by a poll. The caller must also check
// Unchanged. The value must come from a database that the follower polls.
func (v *View) Age(s Stamp) time.Duration { return v.At - max(s.At, v.polled.oldest) }

// AgeIn is like Age, for a value that comes from the given database. The outage of another one does not age it.
func (v *View) AgeIn(database int, s Stamp) time.Duration {
	if database >= len(v.polled.each) {
		return v.Age(s)
	}
	return v.At - max(s.At, v.polled.each[database])
}

const (
	// pollsPerAge is the number of polls within the maximum age of a cached value. It is high enough that one slow
	// poll and one failed poll do not make cached values expire.
	pollsPerAge = 4
	// minPause and maxPause bound the pause between polls. During a longer pause, unread journal entries could be deleted.
	minPause, maxPause = 50 * time.Millisecond, 5 * time.Second
	pollTimeout        = time.Second
)

func (f *Follower) poll(ctx context.Context, all []Reader, n int) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	began := time.Since(f.start)
	buckets, err := all[n](ctx)
	if err != nil {
		return err
	}
	f.Touch(buckets...)
	f.mu.Lock()
	defer f.mu.Unlock()
	each := make([]time.Duration, len(all))
	copy(each, f.polled.Load().each)
	each[n] = began
	f.polled.Store(&polled{each: each, oldest: slices.Min(each)})
	return nil
}

// PollAll reads the journals of several databases once, and ignores those that fail.
func (f *Follower) PollAll(ctx context.Context, all []Reader) {
	concurrently(len(all), func(n int) { _ = f.poll(ctx, all, n) })
}

// FollowAll polls the journals of several databases until the context ends, often enough to confirm cached values
// before they reach maxAge. A database that is down does not delay the polls of the others.
func (f *Follower) FollowAll(ctx context.Context, all []Reader, maxAge time.Duration, log *slog.Logger) {
	concurrently(len(all), func(n int) { f.follow(ctx, all, n, maxAge, log) })
}

func concurrently(count int, f func(n int)) {
	var each sync.WaitGroup
	for n := range count {
		each.Go(func() { f(n) })
	}
	each.Wait()
}

func (f *Follower) follow(ctx context.Context, all []Reader, n int, maxAge time.Duration, log *slog.Logger) {
	job := lifecycle.Job{
		Name: "journal",
		Warning: "the table likectl_journal cannot be read, so items, blocks and follows are cached only for visibility.cache; " +
			"if the database is up, `likectl doctor` names any missing grant",
		Log:   log.With("database", n),
		Every: min(max(maxAge/pollsPerAge, minPause), maxPause),
	}
	job.Run(ctx, func(ctx context.Context) error { return f.poll(ctx, all, n) })
}
