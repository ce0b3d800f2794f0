package derived

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// MigrationFollower is the name under which each store of a migration records its changes for the other.
const MigrationFollower = "migration"

// Database is either SQL store.
type Database interface {
	changes.Database
	store.CountLedger
	Progress(ctx context.Context, topic string) ([]store.Progress, error)
	WalkUser(ctx context.Context, user likes.UserID, visit func([]likes.Edge) error) error
	MarkDirty(ctx context.Context, keys []store.CacheKey) error
	EraseInJournal(ctx context.Context, user likes.UserID) error
	EraseDirty(ctx context.Context, user likes.UserID, evict func([]likes.Edge) error) error
}

// Region has the stores in which one region keeps its copies. Below tier 5, a service is one region.
type Region struct {
	Databases []Database
	// Topic is set from tier 4 on. Registers and Flush are set if this process also has the edge store open.
	Topic     string
	Registers store.Registers
	Flush     func(context.Context) ([]int64, error)
	// AwaitLog is set if an erasure can finish while the user's writes wait in the log.
	AwaitLog func(context.Context) error
	// Followers names the regions and stores that copy rows from this one.
	Followers []string
	// Followed has their pending changes. If it is nil, the first database has them.
	Followed tables.Feed

	Feed *changes.Feed
	// FeedRuns means that this process runs the feed's jobs.
	FeedRuns bool

	// Cache is nil if the region has none. Prefixes lists the prefixes under which it may have keys, the current one first.
	Cache    Cache
	Prefixes []string
	// SweepRemote, if set, searches a cache that is [OutOfReach] for erasures.
	SweepRemote func(context.Context, likes.UserID) error
	// HasPeers means that other regions, which cannot reach the cache, sign receipts too.
	HasPeers bool
}

// eraseRedo deletes the redo records that name the user, once their edges are in the edge store.
func (r *Region) eraseRedo(ctx context.Context, user likes.UserID) error {
	if r.Topic == "" {
		return nil
	}
	for _, db := range r.Databases {
		held, err := r.redoOf(ctx, db, user)
		if err == nil && len(held) > 0 && r.Flush != nil {
			_, err = r.Flush(ctx)
			for i := 0; err == nil && i < len(held); i++ {
				err = db.ClearRedo(ctx, r.Topic, held[i])
			}
			if err == nil {
				held, err = r.redoOf(ctx, db, user)
			}
		}
		if err != nil {
			return err
		} else if len(held) > 0 {
			return likes.Errorf(likes.ErrNotYet, "an aggregator has yet to delete %d of them", len(held))
		}
	}
	return nil
}

// redoOf returns the leases of the partitions whose redo record may name the user.
func (r *Region) redoOf(ctx context.Context, db Database, user likes.UserID) (held []store.PartitionLease, err error) {
	leases, err := db.Progress(ctx, r.Topic)
	if err != nil {
		return nil, err
	}
	snap, err := db.ReadCounts(ctx, store.CountQuery{Topic: r.Topic, Redo: true, Partitions: tables.Map(leases, func(p store.Progress) int { return p.Partition })})
	// The user's last entry in each partition deletes an edge, and has the user's id followed by this clock.
	deletion := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(user)), uint64(store.Gone))
	for i, record := range snap.Redo {
		if bytes.Contains(record, deletion) {
			held = append(held, leases[i].PartitionLease)
		}
	}
	return held, err
}

// eraseInJournal needs only the first database, which has the blocks and follows.
func (r *Region) eraseInJournal(ctx context.Context, user likes.UserID) error {
	return r.Databases[0].EraseInJournal(ctx, user)
}

// awaitFollowers checks that the deletions of the user's rows have been copied.
func (r *Region) awaitFollowers(ctx context.Context, user likes.UserID) error {
	namesUser := func(c tables.Change) bool {
		for i, column := range c.Table.KeyColumns() {
			if c.Key.N[i] == int64(user) && (column.User || c.Table == tables.TextIDs) {
				return true
			}
		}
		return false
	}
	feed := r.Followed
	if feed == nil {
		feed = r.Databases[0].Tables()
	}
	for _, follower := range r.Followers {
		for after := int64(0); ; {
			page, err := feed.Changes(ctx, follower, after, tables.Page)
			if err != nil {
				return err
			}
			if slices.ContainsFunc(page, namesUser) {
				return likes.Errorf(likes.ErrNotYet, "%s has yet to copy the erasure", follower)
			}
			if len(page) < tables.Page {
				break
			}
			after = page[len(page)-1].ID
		}
	}
	return nil
}
