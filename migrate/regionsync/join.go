package regionsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// Joined holds the numbers of rows copied to a joining region.
type Joined struct {
	// Already means that the region had joined before, so nothing was copied.
	Already bool `json:"already"`

	Erasures int64 `json:"erasures"`
	Catalog  int64 `json:"catalog_rows"`
	Tallies  int64 `json:"tallies"`
	Edges    int64 `json:"edges"`
}

// Join copies the home region's data to a region that has never served. The home region keeps serving. A
// repeated call resumes an interrupted join. The callback receives the number of rows as they are copied.
//
// The edges are appended to the new region's log, from which the counts are computed. Operations during the copy are
// forwarded from the home region's log. Later ones arrive through the mirror, which copies the other regions' logs from
// the beginning. An operation that arrives in several ways is counted only once.
func Join(ctx context.Context, own, home *tier5.Stores, progress func(rows int)) (j Joined, err error) {
	err = resumable(ctx, []*tier5.Stores{own, home}, "joining", progress, func(r ranges.Runner) (err error) {
		j, err = join(ctx, own, home, r)
		return err
	})
	return j, err
}

// HasJoined reports whether a region's stores belong to the service. It needs no other region.
func HasJoined(ctx context.Context, own *tier5.Stores) (bool, error) {
	if is, err := tier5.Member(ctx, own.Databases[0]); err != nil || is == "" {
		return false, err
	}
	t, err := own.Topology(ctx)
	return true, cmp.Or(err, tier5.CheckMember(ctx, own.Databases[0], own.Region, ""), t.CheckRemoved(own.Region))
}

func join(ctx context.Context, own, home *tier5.Stores, r ranges.Runner) (j Joined, err error) {
	if j.Already, err = HasJoined(ctx, own); err != nil || j.Already {
		return j, err
	}
	if err := tier5.CheckMember(ctx, home.Databases[0], home.Region, home.Region); err != nil {
		return j, fmt.Errorf("home region: %w", err)
	}
	if err := adoptKey(ctx, own, home); err != nil {
		return j, err
	}
	// Add the region to the topology. From then on, erasures wait for this region too.
	topology, err := editTopology(ctx, home, func(t *tier5.Topology) {
		if !t.Has(own.Region) {
			t.Regions = append(t.Regions, own.Region)
		}
	})
	if err == nil {
		j, err = fill(ctx, own, home, topology.Epoch, r)
	}
	if err != nil {
		return j, err
	}
	if _, err := own.Adopt(ctx, topology); err != nil {
		return j, err
	}
	if err := tier5.SetMember(ctx, own.Databases[0], own.Region); err != nil {
		return j, err
	}
	return j, own.Tables().SetNote(ctx, backfillNote, "")
}

// fill copies the home region's catalog, totals and edges to a joining region.
func fill(ctx context.Context, own, home *tier5.Stores, epoch int64, r ranges.Runner) (j Joined, err error) {
	catalog := catalogCopier(own, home, tier5.Topology{})
	if err := errors.Join(catalog.Start(ctx), startFeed(ctx, own, home)); err != nil {
		return j, err
	}
	j.Erasures, j.Catalog, err = copyCatalog(ctx, own, home, r)
	if err != nil {
		return j, err
	}
	// After a long copy this takes long too, so it comes before the logs begin to matter.
	if _, err := catalog.Drain(ctx); err != nil {
		return j, err
	}

	b, err := loadBackfill(ctx, own, home, r)
	if err != nil {
		return j, err
	}
	j.Tallies, j.Edges, err = b.lead(ctx)
	if err != nil {
		return j, err
	}

	// Record the time up to which the catalog is current. The clock is read before the last changes are copied.
	now, err := clockOf(ctx, own)
	if err != nil {
		return j, err
	}
	if _, err := catalog.Drain(ctx); err != nil {
		return j, err
	}
	if err := writeNote(ctx, own, positionNote, position{Epoch: epoch, Home: home.Region, At: now}); err != nil {
		return j, err
	}
	return j, markJoined(ctx, own, b.Needed)
}

// startFeed makes the joining region record its changes if the home region does. The copy is counted before
// a server can start the feed.
func startFeed(ctx context.Context, own, home *tier5.Stores) error {
	on, err := home.Databases[0].Recording(ctx)
	for _, db := range own.Databases {
		if on && err == nil {
			err = db.Record(ctx, true, false)
		}
	}
	return err
}

// helpJoin does an instance's part of a join that another one leads.
func helpJoin(ctx context.Context, own, home *tier5.Stores, r ranges.Runner) error {
	if _, _, err := copyCatalog(ctx, own, home, r); err != nil {
		return err
	}
	b, err := loadBackfill(ctx, own, home, r)
	if err != nil {
		return err
	}
	return b.help(ctx)
}

// copyCatalog copies the erasures and the followed tables, and returns the numbers of their rows.
func copyCatalog(ctx context.Context, own, home *tier5.Stores, r ranges.Runner) (erasures, rows int64, err error) {
	erasures, err = copyAs(ctx, r, "erasures", seeding(own, home))
	if err != nil {
		return 0, 0, err
	}
	for _, t := range followedTables() { // copy one table at a time, so that a large table is split among all instances
		catalog := catalogCopier(own, home, tier5.Topology{})
		catalog.Tables = []*tables.Table{t}
		n, err := copyAs(ctx, r, t.Name, catalog.Copying())
		if err != nil {
			return 0, 0, err
		}
		rows += n
	}
	return erasures, rows, nil
}

// copyAs runs a work under the given name, and returns the number of its rows.
func copyAs(ctx context.Context, r ranges.Runner, name string, w ranges.Work) (int64, error) {
	w.Name = name
	totals, err := r.Run(ctx, w)
	if err != nil {
		return 0, fmt.Errorf("copy %s: %w", name, err)
	}
	return totals.Rows, nil
}

// editTopology changes the home region's topology, which the other regions then copy.
func editTopology(ctx context.Context, home *tier5.Stores, edit func(*tier5.Topology)) (tier5.Topology, error) {
	t, err := home.Topology(ctx)
	if err != nil || !t.Exists() {
		return t, err
	}
	if !t.TakesChanges(home.Region) {
		return t, likes.Errorf(likes.ErrInvalid, "%s has been promoted to home meanwhile, or that promotion is unfinished; the regions were not changed", t.Home)
	}
	before := t.Text()
	edit(&t)
	if t.Text() != before {
		t.Revision++
	}
	return home.Adopt(ctx, t)
}

// Seed appends all edges of a region to the region's own log. It is for a consumer that starts after the
// original records have expired. The new records change no count and are not mirrored.
func Seed(ctx context.Context, own *tier5.Stores, progress func(edges int)) error {
	return scan(ctx, own, func(rs []store.SlotEdge) error {
		progress(len(rs))
		return replay(ctx, own, own.Region, rs)
	})
}

// Leave removes a region from the service. The home region stops recording changes for it, and erasures no
// longer wait for it.
func Leave(ctx context.Context, home *tier5.Stores, region string) error {
	left, err := editTopology(ctx, home, func(t *tier5.Topology) {
		t.Regions = slices.DeleteFunc(t.Regions, func(name string) bool { return name == region && name != t.Home })
	})
	if err != nil {
		return err
	}
	if err := home.CatalogTables().Unfollow(ctx, tier5.FollowerName(region)); err != nil || len(left.Regions) != 1 {
		return err
	}
	return stopKeepingKeys(ctx, home)
}

// CheckEmpty refuses a region that has data, except from an interrupted join.
func CheckEmpty(ctx context.Context, own, home *tier5.Stores) error {
	var interrupted backfillState
	topology, err := home.Topology(ctx)
	if err := errors.Join(err, readNote(ctx, own, backfillNote, &interrupted)); err != nil {
		return err
	}
	// The edges of a region that was removed meanwhile may belong to users who have been erased since.
	if interrupted.Round > 0 && own.SameService(home) && topology.CheckRemoved(own.Region) == nil {
		return nil
	}
	for _, db := range own.Databases {
		used, err1 := tables.FirstUsed(ctx, db.Tables())
		counts, err2 := db.CountKeys(ctx, store.Key{}, 1)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		if len(counts) > 0 || (used != nil && db.HashUser(1) != home.Databases[0].HashUser(1)) {
			return likes.Errorf(likes.ErrInvalid, "region %s has data of its own, and only an empty region can join; nothing was changed", own.Region)
		}
	}
	// The edge store must be empty too, because edges that are already there would never be counted.
	items, err := own.Registers.ScanItems(ctx, store.Key{}, 1)
	if len(items) > 0 {
		return likes.Errorf(likes.ErrInvalid, "the keyspace of region %s has edges, and only an empty region can join; nothing was changed; give it a new keyspace", own.Region)
	}
	return err
}

// adoptKey copies the key for hashing erased users from the home region to the joining region, which must be empty.
func adoptKey(ctx context.Context, own, home *tier5.Stores) error {
	key, err := home.Tables().HashKey(ctx)
	if err != nil {
		return err
	}
	if err := CheckEmpty(ctx, own, home); err != nil {
		return err
	}
	for _, db := range own.Databases {
		has, err := db.Tables().HashKey(ctx)
		if err == nil && has != key { // adopting raises the epoch, which would disturb the other processes of a resumed join
			err = db.Tables().Adopt(ctx, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func databasesOf(s *tier5.Stores) tables.Databases {
	return tables.Databases{Stores: tables.Map(s.Databases, sqlstore.Database.Tables), Slots: s.Slots}
}
