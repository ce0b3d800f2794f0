package regionsync

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/migrate/tablecopy"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

const (
	// compareEvery is the pause between two comparisons of the whole catalog with the home region. A comparison repairs
	// differences that copying the changes cannot fix. These arise, for example, when a database is restored, or when an
	// aggregator writes after it has stopped being the region's leader.
	compareEvery = time.Hour
	// compareFor is how long each call of [follower.step] spends on a comparison.
	compareFor = 200 * time.Millisecond
	// compareRecentFor is longer, since a region may be unready until it has compared the recent keys.
	compareRecentFor = 10 * time.Second
	// idlePositionEvery is how often a [follower] saves its [position] while the catalog does not change.
	idlePositionEvery = 5 * time.Second
)

func followedTables() []*tables.Table {
	return tables.Where(func(t *tables.Table) bool { return t.Regions == tables.Followed })
}

// catalogCopier returns a copier that works only while the region's topology matches the given one.
func catalogCopier(own, home *tier5.Stores, under tier5.Topology) *tablecopy.Copier {
	return &tablecopy.Copier{Name: tier5.FollowerName(own.Region), From: home.CatalogTables(), To: replicaOf(own, home, under), Tables: followedTables()}
}

// position records how current a region's copy of the catalog is. The region has all changes that the home region made up
// to the time At. Epoch is the topology's epoch, which increases whenever another region becomes home.
type position struct {
	Epoch int64
	At    time.Time
	// Home names the home region. Earlier releases leave it out.
	Home string `json:",omitempty"`
}

const positionNote = "followed"

func (p position) in(t tier5.Topology) bool { return p.follows(t.Epoch, t.Home) }

// follows reports whether p is a position in an epoch. The two sides of a cut can each promote a region in the same epoch.
func (p position) follows(epoch int64, home string) bool {
	sameHome := p.Home == home || p.Home == "" || home == ""
	return p.Epoch == epoch && sameHome && !p.At.IsZero()
}

// clockOf reads the clock of a region's first database, which is synchronized with those of the other regions.
func clockOf(ctx context.Context, s *tier5.Stores) (time.Time, error) {
	return s.Databases[0].Now(ctx)
}

// follower keeps a region's catalog and erasures equal to the home region's.
type follower struct {
	own      *tier5.Stores
	home     *tier5.Peer
	erasures store.Eraser

	catalog  *tablecopy.Copier // nil until the home region has responded
	topology tier5.Topology
	copied   position
	recent   *recentPass // after a promotion, the rows that may differ from the new home's
	at       tablecopy.Position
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
	if err := f.compareRecent(ctx); err != nil {
		return err
	}
	if err := f.drain(ctx); err != nil {
		return err
	}
	return errors.Join(f.begin(ctx, home, users), f.compare(ctx))
}

// compareRecent continues to copy the rows in which the region may differ from a new home region.
func (f *follower) compareRecent(ctx context.Context) error {
	write := func(b tables.Batch) error { return f.catalog.To.Write(ctx, b) }
	for began := time.Now(); f.recent != nil && !f.recent.done() && time.Since(began) < compareRecentFor; {
		if err := f.recent.step(ctx, (*tables.Batch).Repair, write); err != nil {
			return err
		}
	}
	return nil
}

// drain copies the pending catalog changes from the home region. It then saves the [position], but only once the catalog
// has been compared with that of the current home region, wholly or by the recent keys.
func (f *follower) drain(ctx context.Context) error {
	began, err := clockOf(ctx, f.own)
	if err != nil {
		return err
	}
	n, err := f.catalog.Drain(ctx)
	if err != nil {
		return err
	}
	saved := f.copied.in(f.topology)
	compared := saved || !f.due.IsZero() || (f.recent != nil && f.recent.done())
	idle := saved && n == 0 && began.Sub(f.copied.At) < idlePositionEvery
	if !compared || idle {
		return nil
	}
	f.copied = position{Epoch: f.topology.Epoch, Home: f.topology.Home, At: began}
	return writeNote(ctx, f.own, positionNote, f.copied)
}

// start begins to follow the home region. It refuses a database of another service, such as an empty
// replacement for a lost home region. Following that database would delete this region's catalog.
func (f *follower) start(ctx context.Context, home *tier5.Stores) (err error) {
	member, err1 := tier5.Member(ctx, home.Databases[0])
	theirs, err2 := home.Tables().HashKey(ctx)
	ours, err3 := f.own.Tables().HashKey(ctx)
	f.topology, err = f.own.Topology(ctx)
	f.copied = position{}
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
		err = errors.Join(err, recordDropped(ctx, f.own, home, f.topology.Epoch))
		if err == nil {
			err = f.own.CatalogTables().Unfollow(ctx, tier5.FollowerName(home.Region))
		}
	}

	c := catalogCopier(f.own, home, f.topology)
	if err := errors.Join(err, c.Start(ctx)); err != nil {
		return err
	}
	f.recent = nil
	if !f.copied.in(f.topology) {
		f.recent, err = newRecentPass(ctx, home, f.own)
	}
	if err == nil {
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
	err := f.catalog.Copy(ctx, f.at, func(p tablecopy.Page) error {
		f.at = p.Next
		if time.Since(began) > compareFor {
			return errLater
		}
		return nil
	})
	if err == nil {
		f.at = tablecopy.Position{}
		f.due = time.Now().Add(compareEvery)
	}
	if errors.Is(err, errLater) {
		return nil
	}
	return err
}
