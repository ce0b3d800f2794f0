package reactioncache

import (
	"context"
	"errors"
	"sync"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// maxShort is the number of edges above which a history is long. Each edge may cost a disk read. Several databases
// divide the number, down to minShort for each.
const maxShort, minShort = 32, 8

// Source reads edges from all databases.
type Source struct {
	// Whole returns up to limit edges of each user.
	Whole func(ctx context.Context, users []likes.UserID, limit int) []Edges
	// Items returns all items of a user whose history is long.
	Items func(ctx context.Context, user likes.UserID) ([]likes.Item, error)
	// Some reads the given edges of one user.
	Some func(ctx context.Context, edges []likes.Edge, out []likes.Register) error
}

// Edges is the result of reading a user's edges.
type Edges struct {
	All []store.SlotEdge
	// Long means that the edges were too many to read, so All is incomplete.
	Long bool
	Err  error
}

// BulkReader is a database that reads the edges of several users with one statement.
type BulkReader interface {
	UsersEdges(ctx context.Context, users []likes.UserID, limit int, out [][]store.SlotEdge, erased []bool) error
}

// HistoryReader is a database in which a user's items cost far less to read than the edges. Only Postgres is one.
type HistoryReader interface {
	// IndexedByItem reports whether the other methods can be used.
	IndexedByItem(ctx context.Context) bool
	ShortHistories(ctx context.Context, users []likes.UserID, limit int, out [][]store.SlotEdge, erased, long []bool) error
	UserItems(ctx context.Context, user likes.UserID, after likes.Item, limit int) ([]likes.Item, error)
	// States reads some edges of one user, and leaves their clocks 0.
	States(ctx context.Context, edges []likes.Edge, out []likes.Register) error
}

// Database reads from one database through its circuit breaker.
type Database struct {
	Edges store.UserEdges
	Guard func(context.Context, func(context.Context) error) error
	// Others is the number of other databases that have a part of each user's edges.
	Others int
}

// Read reads the users' edges, with one statement if it can. The result for an erased user without edges is ErrErased.
func (d Database) Read(ctx context.Context, users []likes.UserID, limit int) []Edges {
	bulk, ok := d.Edges.(BulkReader)
	if !ok {
		return d.readEach(ctx, users, limit)
	}
	found := make([][]store.SlotEdge, len(users))
	erased := make([]bool, len(users))
	long := make([]bool, len(users))
	err := d.Guard(ctx, func(ctx context.Context) error {
		if histories := d.histories(ctx); histories != nil {
			return histories.ShortHistories(ctx, users, max(maxShort/(1+d.Others), minShort), found, erased, long)
		}
		return bulk.UsersEdges(ctx, users, limit, found, erased)
	})
	out := make([]Edges, len(users))
	for i, user := range users {
		out[i] = Edges{All: found[i], Long: long[i], Err: err}
		if erased[i] {
			out[i].Err = likes.ErasedError(user)
		}
	}
	return out
}

func (d Database) readEach(ctx context.Context, users []likes.UserID, limit int) []Edges {
	out := make([]Edges, len(users))
	var each sync.WaitGroup
	for i, user := range users {
		each.Go(func() {
			out[i].Err = d.Guard(ctx, func(ctx context.Context) (err error) {
				out[i].All, err = d.Edges.UserEdges(ctx, user, limit)
				return err
			})
		})
	}
	each.Wait()
	return out
}

// histories returns the database as a HistoryReader, or nil if it reads only whole sets.
func (d Database) histories(ctx context.Context) HistoryReader {
	histories, ok := d.Edges.(HistoryReader)
	if !ok || !histories.IndexedByItem(ctx) {
		return nil
	}
	return histories
}

func (d Database) itemsAfter(ctx context.Context, user likes.UserID, after likes.Item) (page []likes.Item, err error) {
	err = d.Guard(ctx, func(ctx context.Context) error {
		histories := d.histories(ctx)
		if histories == nil {
			return errors.ErrUnsupported
		}
		page, err = histories.UserItems(ctx, user, after, itemsPerStatement)
		return err
	})
	return page, err
}
