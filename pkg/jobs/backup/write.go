package backup

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"hash/maphash"
	"io"
	"maps"
	"time"

	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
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
	// Registers stores the likes and saves. It does not support snapshots, and is nil below tier 4.
	Registers store.Registers
	Votes     Votes
	// IDs says which ids are text and how they are normalized.
	IDs ids.Text
	// Counters, Policy, Features and Guards are those of the store's profile.
	Counters profile.Counters
	Policy   profile.Policy
	Features *profile.Features
	Guards   profile.Guards
	// Limit is the time within which the backup must finish.
	Limit forecast.Limit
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

// write writes the header and all tables. It never reads the catalog at an earlier point in time than the edges. The
// backup therefore has the text id and the visibility of every user and item that an edge refers to.
func (s Source) write(ctx context.Context, e *encoder) error {
	// Call s.stamp before s.header. A merge that s.stamp sees as finished may still have records in the log, and s.header waits
	// until those records are applied.
	before, refusal := s.stamp(ctx, s.Databases[0])
	h, err := s.header(ctx)
	if err := cmp.Or(err, refusal); err != nil {
		return err
	}
	h.ItemTypes = before.itemTypes
	e.scan.Limit = s.Limit
	e.scan.Expect(h.Estimate)
	if err := e.line(h); err != nil {
		return err
	}
	rest := sections(h.Version)
	if s.Registers != nil {
		if err := s.writeRegisters(ctx, e); err != nil {
			return err
		}
		rest = rest[2:]
	}
	return tables.Databases{Stores: s.Databases, Slots: before.slots}.Snapshot(ctx, func(snapshot tables.Snapshot) error {
		err := s.unchanged(ctx, snapshot.Readers[0], before)
		for i := 0; err == nil && i < len(rest); i++ {
			err = e.section(ctx, rest[i], snapshot.Stream)
		}
		return err
	})
}

func (s Source) header(ctx context.Context) (Header, error) {
	h := Header{
		Format: formatName, Version: catalogFirst, CreatedAt: time.Now().UTC(), Tier: s.Tier,
		IDs: s.IDs, Counters: s.Counters, Policy: s.Policy, Features: s.Features, Guards: s.Guards,
	}
	if s.Registers != nil {
		h.Version = edgesFirst
	}
	if err := s.CatchUp(ctx); err != nil {
		return h, err
	}
	h.Estimate = tables.EstimateScan(ctx, s.Registers)
	for _, db := range s.Databases {
		// Leave counters out of the estimate: only the tallies among them are backed up, and they are few.
		for _, t := range tables.Where(func(t *tables.Table) bool { return t != tables.Counters }) {
			n, err := db.Estimate(ctx, t)
			if h.Estimate += n; err != nil {
				return h, err
			}
		}
	}
	renewed, err := s.Databases[0].Note(ctx, datadir.IdentityNote)
	if err != nil {
		return h, err
	}
	h.Identity = renewed
	key, err := s.Databases[0].HashKey(ctx)
	h.HashKey = hex.EncodeToString(key[:])
	return h, err
}

func (s Source) walkRegisters(ctx context.Context, _ *tables.Table, f func([]tables.Row) error) error {
	return tables.WalkEdges(ctx, s.Registers, nil, tables.Page, func(rs []store.SlotEdge, _ []byte) error { return f(tables.Map(rs, tables.EdgeRow)) })
}

// stamp holds the metadata that is read at the start of a backup, and again once all snapshots are open. If the metadata
// has changed in between, the backup fails.
type stamp struct {
	slots     shard.Map
	itemTypes map[string]likes.ItemType
	merges    uint64 // checksum of the finished merges
}

var (
	stampSeed  = maphash.MakeSeed()
	errMerging = errors.New("items or users were being merged during the backup, which may have missed their likes; run it again when the " +
		"merges have finished (finish an interrupted one with `likectl merge-items` or `likectl erase resume`)")
)

func (s Source) stamp(ctx context.Context, first tables.Reader) (st stamp, err error) {
	st.itemTypes = map[string]likes.ItemType{}
	st.slots, err = s.Slots(ctx)
	// With one database and no separate edge store, a user merge moves each like in one transaction. A snapshot cannot
	// miss such a like, so user merges need no check in that case.
	atomic := s.Registers == nil && len(s.Databases) == 1
	for _, t := range tables.Where(func(t *tables.Table) bool {
		return t == tables.ItemTypes || t.Merge != nil && (!atomic || t != tables.Erasures)
	}) {
		err = cmp.Or(err, tables.Walk(ctx, first, t, func(rows []tables.Row) error {
			for _, r := range rows {
				if t == tables.ItemTypes {
					st.itemTypes[r.Bytes] = likes.ItemType(r.N[0])
				} else if isMerge, finished := t.Merge(r); isMerge && !finished {
					return errMerging
				} else if isMerge {
					st.merges += maphash.Comparable(stampSeed, r)
				}
			}
			return nil
		}))
	}
	return st, err
}

func (s Source) unchanged(ctx context.Context, first tables.Reader, before stamp) error {
	switch now, err := s.stamp(ctx, first); {
	case err != nil:
		return err
	case now.merges != before.merges:
		return errMerging
	case now.slots != before.slots || !maps.Equal(now.itemTypes, before.itemTypes):
		return likes.Errorf(likes.ErrUnavailable, "slots were moved or item types changed during the backup; run it again")
	}
	return nil
}
