package reactioncache

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/pace"
	"likectl/pkg/likes"
)

const (
	// itemsPerStatement limits the items that one statement lists. Its disk reads then stay few, even if every key needs its row.
	itemsPerStatement = 512
	// slowStatement is the time from which such a statement has waited for the disk or for other work.
	slowStatement = 10 * time.Millisecond
	// A listing takes half of a connection's time, and a tenth after a slow statement.
	quickOneIn, slowOneIn = 2, 10
	// After a slow statement, the next cautiousUsers users are listed in up to cautiousRounds rounds, each in a part of the
	// databases. One quick user proves little, because a small history is quick on a slow disk too.
	cautiousUsers, cautiousRounds = 16, 4
)

var (
	errTooLong = errors.New("the history is too long to cache")
	errTooSlow = errors.New("the history takes too long to read")
)

// Lister lists the items of long histories, for one user at a time. It asks all databases at once only while they are quick.
// Databases may share a disk, where a burst of reads from all of them would stall likes and feeds.
type Lister struct {
	// caution is the number of users who are still to be listed in rounds.
	caution int
}

// In returns a [Source.Items] that reads the given databases.
func (l *Lister) In(databases ...Database) func(context.Context, likes.UserID) ([]likes.Item, error) {
	return func(ctx context.Context, user likes.UserID) ([]likes.Item, error) {
		rounds := l.nextRounds(databases)
		job := &listing{user: user, budget: readTimeout / time.Duration(len(rounds))}
		var all []likes.Item
		for _, round := range rounds {
			items, err := job.readAtOnce(ctx, round)
			if job.slow.Load() {
				l.caution = cautiousUsers
			}
			if err != nil {
				return nil, err
			}
			all = append(all, items...)
		}
		return all, nil
	}
}

// nextRounds groups the databases for the next user.
func (l *Lister) nextRounds(databases []Database) [][]Database {
	if l.caution == 0 || len(databases) <= 1 {
		return [][]Database{databases}
	}
	l.caution--
	size := 1 + (len(databases)-1)/cautiousRounds
	return slices.Collect(slices.Chunk(databases, size))
}

// listing reads one user's items.
type listing struct {
	user likes.UserID
	// budget is the time that the statements of one database may take.
	budget time.Duration
	// found counts the items of all databases together, since some may hold more than others.
	found atomic.Int64
	slow  atomic.Bool
}

func (l *listing) readAtOnce(ctx context.Context, databases []Database) ([]likes.Item, error) {
	parts := make([][]likes.Item, len(databases))
	errs := make([]error, len(databases))
	var each sync.WaitGroup
	for i, d := range databases {
		each.Go(func() { parts[i], errs[i] = l.read(ctx, d) })
	}
	each.Wait()
	return slices.Concat(parts...), errors.Join(errs...)
}

// read lists the user's items in one database, a page at a time. It rests after each statement, so it takes at most half of one
// connection's time, and a tenth while the database is slow. It gives up between statements, because a timeout would leave one
// running.
func (l *listing) read(ctx context.Context, d Database) ([]likes.Item, error) {
	var all []likes.Item
	var after likes.Item
	var spent time.Duration
	for spent < l.budget {
		began := time.Now()
		page, err := d.itemsAfter(ctx, l.user, after)
		took := time.Since(began)
		if err := errors.Join(err, l.rest(ctx, took)); err != nil {
			return nil, err
		}

		found := l.found.Add(int64(len(page)))
		if found > maxEdges {
			return nil, errTooLong
		}
		all = append(all, page...)
		if len(page) < itemsPerStatement {
			return all, nil
		}
		after = page[len(page)-1]
		spent += took
	}
	return nil, errTooSlow
}

// rest pauses after a statement, and for much longer after a slow one.
func (l *listing) rest(ctx context.Context, took time.Duration) error {
	budget := pace.Share{OneIn: quickOneIn}
	if took >= slowStatement {
		l.slow.Store(true)
		budget.OneIn = slowOneIn
	}
	budget.Charge(min(took, readTimeout))
	return budget.Rest(ctx)
}
