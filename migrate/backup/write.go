package backup

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// Source is a deployment to back up.
type Source struct {
	Tier int
	// Databases are the SQL databases. The first has the catalog.
	Databases []tables.Store
	// CatchUp returns when everything that was acknowledged before the call is in the stores.
	CatchUp func(context.Context) error
	// Slots returns which database has each slot, or an error while slots move.
	Slots func(context.Context) (shard.Map, error)
	// Registers has the likes and saves from tier 4 on; nil below. It has no snapshots.
	Registers store.Registers
}

// Write writes a backup from one snapshot of each database. If it fails, the output ends with the
// reason, which [Check] returns.
func (s Source) Write(ctx context.Context, w io.Writer) error {
	e, err := newEncoder(w)
	if err != nil {
		return err
	}
	err = s.write(ctx, e)
	if endErr := e.end(err); err == nil {
		return endErr
	}
	return err
}

func (s Source) write(ctx context.Context, e *encoder) error {
	h := Header{Format: formatName, Version: formatVersion, CreatedAt: time.Now().UTC(), Tier: s.Tier, ItemTypes: map[string]likes.ItemType{}}
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	key, err := s.Databases[0].HashKey(ctx)
	if err != nil {
		return err
	}
	h.HashKey = hex.EncodeToString(key[:])
	for _, db := range s.Databases {
		for _, t := range []*tables.Table{tables.Items, tables.Follows, tables.Edges, tables.Events} {
			n, err := db.Estimate(ctx, t)
			if err != nil {
				return err
			}
			h.Estimate += n
		}
	}
	before, err := s.Slots(ctx)
	if err != nil {
		return err
	}
	return s.snapshots(ctx, nil, func(dbs []tables.Reader) error {
		slots, err := s.Slots(ctx)
		if err != nil {
			return err
		}
		if slots != before {
			return likes.Errorf(likes.ErrUnavailable, "slots were moved just as the backup began")
		}
		return (&snapshot{s, dbs, slots}).encode(ctx, e, h)
	})
}

// snapshots opens the first database's snapshot first: an erasure that it shows as finished is
// then finished in all the others.
func (s Source) snapshots(ctx context.Context, open []tables.Reader, f func([]tables.Reader) error) error {
	if len(open) == len(s.Databases) {
		return f(open)
	}
	return s.Databases[len(open)].Snapshot(ctx, func(r tables.Reader) error { return s.snapshots(ctx, append(open, r), f) })
}

// snapshot is all databases as they were when the backup began.
type snapshot struct {
	Source
	dbs   []tables.Reader
	slots shard.Map
}

func (s *snapshot) encode(ctx context.Context, e *encoder, h Header) error {
	err := tables.Walk(ctx, s.dbs[0], tables.ItemTypes, func(rows []tables.Row) error {
		for _, r := range rows {
			h.ItemTypes[r.Bytes] = likes.ItemType(r.N[0])
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := e.line(h); err != nil {
		return err
	}
	for _, t := range sections {
		if optional(t) {
			if first, err := s.Databases[0].Scan(ctx, t, nil, 1); err != nil {
				return err
			} else if len(first) == 0 {
				continue
			}
		}
		if err := e.line(control{Table: t.Name, Columns: columnNames(t)}); err != nil {
			return err
		}
		if err := s.walk(ctx, t, func(rows []tables.Row) error { return e.rows(t, rows) }); err != nil {
			return err
		}
	}
	return nil
}

func (s *snapshot) walk(ctx context.Context, t *tables.Table, f func([]tables.Row) error) error {
	switch {
	case t == tables.Edges && s.Registers != nil:
		if err := scan(ctx, s.Registers, f); err != nil {
			return err
		}
		return s.refuseMerges(ctx)
	case t == tables.Erasures:
		return tables.Walk(ctx, s.dbs[0], t, func(rows []tables.Row) error {
			if err := s.joinErasures(ctx, rows); err != nil {
				return err
			}
			return f(rows)
		})
	case optional(t): // not from the snapshot: edges that were read later may have newer names
		return tables.Walk(ctx, s.Databases[0], t, f)
	case !bySlot(t):
		return tables.Walk(ctx, s.dbs[0], t, f)
	}
	for n, db := range s.dbs {
		// A database may still hold rows of slots that it has given away. The counts of likes
		// and saves follow from the edges.
		skip := func(r tables.Row) bool {
			return s.slots.Cluster(t.ItemOf(r)) != n || t == tables.Counters && !tables.CountOf(r).Counter.IsTally()
		}
		if err := tables.Walk(ctx, db, t, func(rows []tables.Row) error { return f(slices.DeleteFunc(rows, skip)) }); err != nil {
			return err
		}
	}
	return nil
}

// scan calls f with every page of registers that is not empty.
func scan(ctx context.Context, registers store.Registers, f func([]tables.Row) error) error {
	for cursor, more := []byte(nil), true; more; more = cursor != nil {
		var rows []tables.Row
		err := retry.Do(ctx, func() error {
			page, next, err := registers.Scan(ctx, cursor, tables.Page)
			if err != nil {
				return err
			}
			for _, e := range page {
				rows = append(rows, tables.EdgeRow(e))
			}
			cursor = next
			return nil
		})
		if err == nil && len(rows) > 0 {
			err = f(rows)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// refuseMerges fails if users were merged during a scan of the registers, which may then have
// missed a like under both of them.
func (s *snapshot) refuseMerges(ctx context.Context) error {
	running := 0
	count := func(r tables.Reader, n int, only func(tables.Row) bool) error {
		return tables.Walk(ctx, r, tables.Erasures, func(rows []tables.Row) error {
			for _, row := range rows {
				if tables.IsMerge(row) && only(row) {
					running += n
				}
			}
			return nil
		})
	}
	err := errors.Join(count(s.Databases[0], 1, func(tables.Row) bool { return true }), count(s.dbs[0], -1, tables.IsFinished))
	if err == nil && running > 0 {
		err = errors.New("users were being merged during the backup, which may have missed their likes; " +
			"run it again when the merges have finished (`likectl erase resume` finishes them)")
	}
	return err
}

// bySlot says whether a table's rows are divided among the databases.
func bySlot(t *tables.Table) bool {
	return t == tables.Edges || t == tables.Counters || t == tables.Events
}

// joinErasures adds to a page of the first database's records what the others have erased.
func (s *snapshot) joinErasures(ctx context.Context, page []tables.Row) error {
	for _, db := range s.dbs[1:] {
		others, err := db.Get(ctx, tables.Erasures, page)
		if err != nil {
			return err
		}
		for _, other := range others {
			i, _ := slices.BinarySearchFunc(page, other, tables.Erasures.Compare)
			page[i] = tables.JoinErasures(page[i], other)
		}
	}
	return nil
}

// Await polls a backlog until it is empty, or has not shrunk for the given time.
func Await(ctx context.Context, patience time.Duration, backlog func() (int64, error)) error {
	least, since := int64(math.MaxInt64), time.Now()
	for {
		left, err := backlog()
		if err != nil || left == 0 {
			return err
		}
		if left < least {
			least, since = left, time.Now()
		}
		if time.Since(since) >= patience {
			return fmt.Errorf("%d of them, and nothing applies them", left)
		}
		if err := retry.Sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}
