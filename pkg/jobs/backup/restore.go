package backup

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
)

// replaysInFlight is how many batches of likes are applied at once, to keep all lanes busy.
const replaysInFlight = 8

// Target is a deployment to restore into. No server may be running on it.
type Target struct {
	// Databases are the SQL databases, and Slots says which of them gets each item.
	Databases []tables.Store
	Slots     shard.Map
	ItemTypes store.ItemTypes
	// Apply applies likes and saves as replays, and returns when they are counted.
	Apply func(context.Context, []likes.Mutation) []likes.Result
	// Registers stores the likes and saves. It is nil below tier 4.
	Registers store.Registers
	// Reset, if set, drops the change feed and the top lists that the empty store may have.
	Reset func(context.Context) error
	// LogOwner is the identity of a lost store whose log is still in the data folder, and will be applied again.
	LogOwner string
}

// unfinished returns the message that is stored under [tables.Closed] during a restore, to keep the store out of service.
func unfinished(s Summary) string {
	return fmt.Sprintf("%s (created %s, checksum %.12s); to finish it, run `likectl restore` again with that file and this configuration",
		unfinishedPrefix, s.Header.CreatedAt.Format("2006-01-02 15:04:05 UTC"), s.SHA256)
}

const unfinishedPrefix = "the store holds only part of a backup"

// Accepts returns ErrInvalid unless the target is empty or holds an interrupted restore of the same backup. The boolean result
// is true in the second case. Accepts changes nothing.
func (t Target) Accepts(ctx context.Context, s Summary) (resumes bool, err error) {
	whyClosed, err := t.Databases[0].Note(ctx, tables.Closed)
	switch {
	case err != nil:
		return false, err
	case whyClosed == unfinished(s):
		return true, nil
	case strings.HasPrefix(whyClosed, unfinishedPrefix):
		return false, likes.Errorf(likes.ErrInvalid, "this is another backup: %s; or restore into a new store", whyClosed)
	case whyClosed != "":
		return false, likes.Errorf(likes.ErrInvalid, "%s", whyClosed)
	case t.LogOwner != "" && t.LogOwner != s.Header.Store():
		return false, likes.Errorf(likes.ErrInvalid, "the data folder's kafka/ has the likes of store %s, and this is a backup of store %s; "+
			"restore into a new folder with --data", t.LogOwner, s.Header.Store())
	}

	if err := t.requireEmpty(ctx); err != nil {
		return false, err
	}
	registered, err := t.ItemTypes.ItemTypes(ctx)
	if err != nil {
		return false, err
	}
	return false, SameTypes(s.Header.ItemTypes, registered, "the store")
}

// requireEmpty returns ErrInvalid if a database or the keyspace of the target has data.
func (t Target) requireEmpty(ctx context.Context) error {
	const advice = "a backup is restored only into a new data folder, or new databases and from tier 4 on a new keyspace"
	for n, db := range t.Databases {
		used, err := tables.FirstUsed(ctx, db)
		if err != nil {
			return err
		}
		if used != nil {
			return likes.Errorf(likes.ErrInvalid, "the store is not empty (database %d has rows in %s); %s", n, used.Name, advice)
		}
	}

	if t.Registers == nil {
		return nil
	}
	return tables.WalkEdges(ctx, t.Registers, nil, tables.Page, func(rs []store.SlotEdge, _ []byte) error {
		if len(rs) == 0 {
			return nil
		}
		return likes.Errorf(likes.ErrInvalid, "the store is not empty (its keyspace has likes or saves); %s", advice)
	})
}

// SameTypes returns ErrInvalid if the two maps disagree on the name or number of an item type. The last
// argument names the origin of the second map in the error.
func SameTypes(backup, other map[string]likes.ItemType, where string) error {
	for name, n := range backup {
		for otherName, otherN := range other {
			if (name == otherName) != (n == otherN) {
				return likes.Errorf(likes.ErrInvalid, "the backup has the item type %s: %d, which contradicts %s: %d in %s", name, n, otherName, otherN, where)
			}
		}
	}
	return nil
}

// Restore writes a backup into the target. The summary s must come from [Check], and [Target.Accepts] must have
// succeeded. The store stays out of service until the restore is complete. An interrupted Restore can be repeated.
func (t Target) Restore(ctx context.Context, r io.Reader, s Summary, p *Progress) error {
	p.total.Store(s.Rows)
	var key store.UserHashKey
	if _, err := hex.Decode(key[:], []byte(s.Header.HashKey)); err != nil {
		return err
	}
	if err := t.begin(ctx, s, key); err != nil {
		return err
	}

	replays, replayCtx := errgroup.WithContext(ctx)
	replays.SetLimit(replaysInFlight)
	read, err := decode(r, p, func(table *tables.Table, rows []tables.Row) error {
		for i, c := range table.KeyColumns() {
			if c.User && len(s.justErased) > 0 {
				rows = slices.DeleteFunc(rows, func(r tables.Row) bool { return s.justErased[key.Hash(likes.UserID(r.N[i]))] })
			}
		}

		if table == tables.Edges || table == laterVotes {
			for batch := range slices.Chunk(tables.Map(tables.Map(rows, tables.EdgeOf), tables.Replay), likes.MaxApply) {
				replays.Go(func() error { return t.replay(replayCtx, batch) })
			}
			return context.Cause(replayCtx)
		}

		// Finish restoring the edges before a table of merges or erasures. Once the store has those rows, it would
		// reassign or drop any edge that arrives for a merged or erased user or item.
		if table.Merge != nil {
			if err := replays.Wait(); err != nil {
				return err
			}
		}
		return tables.Databases{Stores: t.Databases, Slots: t.Slots}.Put(ctx, table, rows)
	})
	if err != nil {
		_ = replays.Wait() // err is the root cause
		return err
	}

	// Put the store into service once the file has proved unchanged and all edges are written.
	if read.SHA256 != s.SHA256 {
		return errors.Join(errors.New("the file was replaced while it was read"), replays.Wait())
	}
	if err := replays.Wait(); err != nil {
		return err
	}
	return t.Databases[0].SetNote(ctx, tables.Closed, "")
}

func (t Target) begin(ctx context.Context, s Summary, key store.UserHashKey) error {
	if err := t.Databases[0].SetNote(ctx, tables.Closed, unfinished(s)); err != nil {
		return err
	}
	if t.LogOwner != "" {
		if err := t.Databases[0].SetNote(ctx, tables.RestoredBesideLog, s.Header.CreatedAt.Format(time.RFC3339Nano)); err != nil {
			return err
		}
	}
	if t.Reset != nil {
		if err := t.Reset(ctx); err != nil {
			return err
		}
	}
	for _, db := range t.Databases {
		if err := db.Adopt(ctx, key); err != nil {
			return err
		}
	}
	if err := t.Databases[0].SetNote(ctx, datadir.IdentityNote, s.Header.Identity); err != nil {
		return err
	}
	return t.ItemTypes.RegisterItemTypes(ctx, s.Header.ItemTypes)
}

func (t Target) replay(ctx context.Context, ms []likes.Mutation) error {
	return retry.Do(ctx, func() error {
		for _, result := range t.Apply(ctx, ms) {
			// ErrErased is expected on resuming, because the interrupted run may already have restored the erasures.
			if result.Err != nil && !errors.Is(result.Err, likes.ErrErased) {
				return result.Err
			}
		}
		return nil
	})
}
