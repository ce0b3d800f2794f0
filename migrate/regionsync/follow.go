package regionsync

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/migrate/copier"
	"likectl/pkg/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/tiers/tier5"
)

const (
	// compareEvery is the pause between two comparisons of the whole catalog with the home region. A comparison repairs
	// differences that copying the changes cannot fix. These arise, for example, when a database is restored, or when an
	// aggregator writes after it has stopped being the region's leader.
	compareEvery = time.Hour
	// compareFor is how long each call of [follower.step] spends on a comparison.
	compareFor = 200 * time.Millisecond
	// idlePositionEvery is how often a [follower] saves its [position] while the catalog does not change.
	idlePositionEvery = 5 * time.Second
)

func followedTables() []*tables.Table {
	return tables.Where(func(t *tables.Table) bool { return t.Regions == tables.Followed })
}

// catalogCopier returns a copier that works only while the region's topology matches the given one.
func catalogCopier(own, home *tier5.Stores, under tier5.Topology) *copier.Copier {
	return &copier.Copier{Name: tier5.FollowerName(own.Region), From: home.CatalogTables(), To: replicaOf(own, home, under), Tables: followedTables()}
}

// position records how current a region's copy of the catalog is. The region has all changes that the home region made up
// to the time At. Epoch is the topology's epoch, which increases whenever another region becomes home.
type position struct {
	Epoch int64
	At    time.Time
}

const positionNote = "followed"

func (p position) in(t tier5.Topology) bool { return p.Epoch == t.Epoch && !p.At.IsZero() }

// follower keeps a region's catalog and erasures equal to the home region's.
type follower struct {
	own      *tier5.Stores
	home     *tier5.Peer
	erasures erase.Store

	catalog  *copier.Copier // nil until the home region has responded
	topology tier5.Topology
	copied   position
	at       copier.Position
	due      time.Time // time of the next comparison
}

// step copies the changes of the catalog and begins the erasures that the home region has begun.
func (f *follower) step(ctx context.Context) (err error) {
	defer func() {
		if errors.Is(err, errTopologyChanged) {
			f.catalog = nil
		}
	}()
	home, err := f.home.Open(ctx)
	if err != nil {
		return err
	}
	if f.catalog == nil {
		if err := f.start(ctx, home); err != nil {
			return err
		}
	}
	// Read the list of erasures, then copy the catalog, and only then begin the erasures. The list includes user merges.
	// A merge moves the user's blocks and follows, so those rows must have arrived first.
	users, err := home.Databases[0].Unfinished(ctx, store.MaxErase)
	if err != nil {
		return err
	}
	if err := f.drain(ctx); err != nil {
		return err
	}
	return errors.Join(f.begin(ctx, home, users), f.compare(ctx))
}

// drain copies the pending catalog changes from the home region. It then saves the [position], but only if the whole
// catalog has been compared with the current home region at least once.
func (f *follower) drain(ctx context.Context) error {
	now, compared := position{f.topology.Epoch, time.Now()}, f.copied.in(f.topology)
	n, err := f.catalog.Drain(ctx)
	if err != nil || !compared && f.due.IsZero() || compared && n == 0 && now.At.Sub(f.copied.At) < idlePositionEvery {
		return err
	}
	f.copied = now
	return writeNote(ctx, f.own, positionNote, now)
}

// start begins to follow the home region. It refuses a database of another service, such as an empty
// replacement for a lost home region. Following that database would delete this region's catalog.
func (f *follower) start(ctx context.Context, home *tier5.Stores) (err error) {
	member, err1 := tier5.Member(ctx, home.Databases[0])
	theirs, err2 := home.Tables().HashKey(ctx)
	ours, err3 := f.own.Tables().HashKey(ctx)
	f.topology, err = f.own.Topology(ctx)
	switch err := errors.Join(err, err1, err2, err3, readNote(ctx, f.own, positionNote, &f.copied)); {
	case err != nil:
		return err
	case theirs != ours || member != home.Region:
		return fmt.Errorf("the database of %s is not one that this region has joined; if it was lost, run `likectl regions promote %s --lost`", home.Region, f.own.Region)
	case !f.topology.TakesChanges(home.Region):
		return errTopologyChanged
	}
	// If this region was home before, stop recording changes for the other regions.
	if f.topology.Epoch > 0 && !f.copied.in(f.topology) {
		for _, name := range f.topology.Regions {
			if name != home.Region { // this also creates the table that recordDropped reads
				err = errors.Join(err, f.own.CatalogTables().Unfollow(ctx, tier5.FollowerName(name)))
			}
		}
		if err = errors.Join(err, recordDropped(ctx, f.own, home, f.topology.Epoch)); err == nil {
			err = f.own.CatalogTables().Unfollow(ctx, tier5.FollowerName(home.Region))
		}
	}
	c := catalogCopier(f.own, home, f.topology)
	if err = errors.Join(err, c.Start(ctx)); err == nil {
		f.catalog = c
	}
	return err
}

func (f *follower) begin(ctx context.Context, home *tier5.Stores, users []likes.UserID) error {
	if len(users) == 0 {
		return nil
	}
	keys, err := lackingErasures(ctx, f.own, tables.Map(users, func(u likes.UserID) tables.Row { return erasureKey(home, u) }))
	if err != nil || len(keys) == 0 {
		return err
	}
	records, err := home.Tables().Get(ctx, tables.Erasures, keys)
	return errors.Join(err, adopter{f.own, f.erasures.BeginErase}.beginUnfinished(ctx, records))
}

var errLater = errors.New("the comparison continues in the next step")

// compare continues the comparison of the whole catalog, if one is due.
func (f *follower) compare(ctx context.Context) error {
	began := time.Now()
	if began.Before(f.due) {
		return nil
	}
	err := f.catalog.Copy(ctx, f.at, func(p copier.Page) error {
		if f.at = p.Next; time.Since(began) > compareFor {
			return errLater
		}
		return nil
	})
	if err == nil {
		f.at, f.due = copier.Position{}, time.Now().Add(compareEvery)
	}
	if errors.Is(err, errLater) {
		return nil
	}
	return err
}
