package regionsync

import (
	"context"
	"encoding/json"
	"fmt"

	"likectl/migrate/copier"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/tiers/tier5"
)

// Joined is what a region was given.
type Joined struct {
	// Already: it had joined before, and nothing was copied.
	Already bool `json:"already"`

	Erasures int64 `json:"erasures"`
	Catalog  int64 `json:"catalog_rows"`
	Tallies  int64 `json:"tallies"`
	Edges    int64 `json:"edges"`
}

// Join fills a region that has never served with what the home region has, while that one serves.
// If it is interrupted it starts over. progress is told of the rows as they are copied.
//
// Edges go to the region's log, so that its aggregators derive the counts. Whatever happens
// meanwhile arrives through the mirror, which begins at the start of each log; what it repeats
// changes nothing.
func Join(ctx context.Context, own, home *tier5.Stores, progress func(rows int)) (j Joined, err error) {
	if is, err := tier5.Member(ctx, own.Databases[0]); err != nil {
		return j, err
	} else if is != "" {
		return Joined{Already: true}, tier5.CheckMember(ctx, own.Databases[0], own.Region, home.Region)
	}
	if err := tier5.CheckMember(ctx, home.Databases[0], home.Region, home.Region); err != nil {
		return j, fmt.Errorf("home region: %w", err)
	}
	if err := adoptKey(ctx, own, home); err != nil {
		return j, err
	}
	counting := func(sum *int64) func(int) { return func(n int) { *sum += int64(n); progress(n) } }
	if err := seed(ctx, own, home, false, counting(&j.Erasures)); err != nil {
		return j, fmt.Errorf("copy erasures: %w", err)
	}
	if err := copyCatalog(ctx, catalogCopier(own, home), counting(&j.Catalog)); err != nil {
		return j, fmt.Errorf("copy items, blocks and follows: %w", err)
	}
	// The home region's log may have records of this region's earlier life, which no mirror brings back.
	if err := awaitApplied(ctx, home); err != nil {
		return j, err
	}
	if err := seed(ctx, own, home, true, counting(&j.Tallies)); err != nil {
		return j, fmt.Errorf("copy views and shares: %w", err)
	}
	err = scan(ctx, home, func(rs []store.SlotEdge) error {
		counting(&j.Edges)(len(rs))
		return replay(ctx, own, home.Region, rs)
	})
	if err != nil {
		return j, fmt.Errorf("copy edges: %w", err)
	}
	ends, err := own.Log.Bounds(ctx)
	if err != nil {
		return j, err
	}
	text, _ := json.Marshal(ends)
	if err := own.Databases[0].Tables().SetNote(ctx, joinedNote, string(text)); err != nil {
		return j, err
	}
	return j, tier5.SetMember(ctx, own.Databases[0], own.Region)
}

// joinedNote has where the region's log ended when it had joined.
const joinedNote = "joined"

// Uncounted returns how many of the records that a region was given on joining it has yet to apply.
// With an error the number is above 0 if the region is known not to have finished.
func Uncounted(ctx context.Context, own *tier5.Stores) (int64, error) {
	text, err := own.Databases[0].Tables().Note(ctx, joinedNote)
	if err != nil || text == "" {
		return 0, err
	}
	var ends []store.LogBounds
	if err := json.Unmarshal([]byte(text), &ends); err != nil {
		return 0, err
	}
	left, err := unapplied(ctx, own, ends)
	if err != nil {
		return max(left, 1), err
	}
	if left == 0 { // so that later starts depend on nothing
		err = own.Databases[0].Tables().SetNote(ctx, joinedNote, "")
	}
	return left, err
}

// Seed appends all of a region's edges to its own log, for a reader that starts after the log has
// dropped their records. They change no count and are not mirrored.
func Seed(ctx context.Context, own *tier5.Stores, progress func(edges int)) error {
	return scan(ctx, own, func(rs []store.SlotEdge) error {
		progress(len(rs))
		return replay(ctx, own, own.Region, rs)
	})
}

// Leave makes the home region stop recording changes for a region.
func Leave(ctx context.Context, home *tier5.Stores, region string) error {
	return home.Databases[0].Tables().Unfollow(ctx, followerName(region))
}

// adoptKey gives empty databases the home region's key for the hashes of erased users.
func adoptKey(ctx context.Context, own, home *tier5.Stores) error {
	key, err := home.Databases[0].Tables().HashKey(ctx)
	if err != nil {
		return err
	}
	var others []tables.Store
	for _, db := range own.Databases {
		has, err := db.Tables().HashKey(ctx)
		if err != nil {
			return err
		}
		if has != key { // or else an earlier try has come this far
			others = append(others, db.Tables())
		}
		used, err := tables.FirstUsed(ctx, db.Tables())
		if err != nil {
			return err
		}
		counts, err := db.CountKeys(ctx, store.Key{}, 1)
		if err != nil {
			return err
		}
		if len(counts) > 0 || used != nil && has != key {
			return likes.Errorf(likes.ErrInvalid, "region %s has data of its own, and only an empty region can join; nothing was changed", own.Region)
		}
	}
	// Edges that the counts do not include would never be counted.
	if items, err := own.Registers.ScanItems(ctx, store.Key{}, 1); err != nil {
		return err
	} else if len(items) > 0 {
		return likes.Errorf(likes.ErrInvalid, "the keyspace of region %s has edges, and only an empty region can join; nothing was changed; give it a new keyspace", own.Region)
	}
	for _, t := range others {
		if err := t.Adopt(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

func copyCatalog(ctx context.Context, c *copier.Copier, copied func(int)) error {
	if err := c.Start(ctx); err != nil {
		return err
	}
	if err := c.Copy(ctx, copier.Position{}, func(p copier.Page) error { copied(p.Rows); return nil }); err != nil {
		return err
	}
	_, err := c.Drain(ctx)
	return err
}

func databasesOf(s *tier5.Stores) tables.Databases {
	return tables.Databases{Stores: tables.Map(s.Databases, tier5.Database.Tables), Slots: s.Slots}
}

// seed copies the [tables.Seeded] tables that are divided by slot, or the others. Tallies and the ids
// of their events come from one snapshot, so the mirror's copy of an event counts only if the snapshot
// lacked it. An unfinished erasure stays unfinished, and the region's servers carry it out.
func seed(ctx context.Context, own, home *tier5.Stores, bySlot bool, copied func(int)) error {
	return databasesOf(home).Snapshot(ctx, func(s tables.Snapshot) error {
		for _, t := range tables.Where(func(t *tables.Table) bool { return t.Regions == tables.Seeded && (t.Home == tables.BySlot) == bySlot }) {
			err := s.Walk(ctx, t, func(rows []tables.Row) error {
				if t == tables.Counters || t == tables.Erasures {
					copied(len(rows))
				}
				return databasesOf(own).Put(ctx, t, tables.Map(rows, t.Replica))
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}
