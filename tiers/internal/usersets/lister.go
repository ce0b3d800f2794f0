package usersets

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

const (
	// itemsPerStatement keeps a statement's disk reads few, even if every key needs its row.
	itemsPerStatement = 512
	// slowStatement is the time from which such a statement has waited for the disk or for other work.
	slowStatement = 10 * time.Millisecond
	// slowRest is the rest after a slow statement, as a multiple of its duration.
	slowRest = 9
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
		var all []likes.Item
		for _, round := range rounds {
			items, err := l.listAtOnce(ctx, round, user, readTimeout/time.Duration(len(rounds)))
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
	if l.caution == 0 {
		return [][]Database{databases}
	}
	l.caution--
	size := 1 + (len(databases)-1)/cautiousRounds
	return slices.Collect(slices.Chunk(databases, size))
}

func (l *Lister) listAtOnce(ctx context.Context, databases []Database, user likes.UserID, budget time.Duration) ([]likes.Item, error) {
	parts := make([]listing, len(databases))
	errs := make([]error, len(databases))
	var each sync.WaitGroup
	for i, d := range databases {
		each.Go(func() { errs[i] = parts[i].read(ctx, d, user, budget) })
	}
	each.Wait()
	var items []likes.Item
	for _, part := range parts {
		items = append(items, part.items...)
		if part.slowest >= slowStatement {
			l.caution = cautiousUsers
		}
	}
	return items, errors.Join(errs...)
}

// listing is a user's items in one database.
type listing struct {
	items   []likes.Item
	slowest time.Duration // of its statements
}

// read rests after each statement, so it takes at most half of one connection's time, and a tenth while the database is slow.
// It gives up between statements once they have used the budget, because a timeout would leave one running.
func (l *listing) read(ctx context.Context, d Database, user likes.UserID, budget time.Duration) error {
	var after likes.Item
	for len(l.items) < maxEdges/(1+d.Others) {
		began := time.Now()
		page, err := d.itemsAfter(ctx, user, after)
		took := time.Since(began)
		l.slowest = max(l.slowest, took)
		if err := errors.Join(err, rest(ctx, took)); err != nil {
			return err
		}
		l.items = append(l.items, page...)
		if len(page) < itemsPerStatement {
			return nil
		}
		after = page[len(page)-1]
		budget -= took
		if budget <= 0 {
			return errTooSlow
		}
	}
	return errTooLong
}

func rest(ctx context.Context, took time.Duration) error {
	if took < slowStatement {
		return retry.Sleep(ctx, took)
	}
	return retry.Sleep(ctx, slowRest*min(took, readTimeout))
}
