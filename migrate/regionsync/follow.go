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
	// compareEvery is the pause between two comparisons of the whole catalog. They repair what the
	// feed cannot know, such as a restored database or a write of a former leader.
	compareEvery = time.Hour
	// compareFor is how long one step continues a comparison.
	compareFor = 200 * time.Millisecond
)

func followerName(region string) string { return "region " + region }

func catalogCopier(own, home *tier5.Stores) *copier.Copier {
	return &copier.Copier{
		Name: followerName(own.Region), From: home.Databases[0].Tables(), To: own.Databases[0].Tables(),
		Tables: tables.Where(func(t *tables.Table) bool { return t.Regions == tables.Followed }),
	}
}

// follower keeps a region's catalog and erasures those of the home region.
type follower struct {
	own      *tier5.Stores
	home     *tier5.Peer
	erasures erase.Store

	catalog *copier.Copier // nil until the home region has responded
	at      copier.Position
	due     time.Time // of the next comparison
}

// step copies the changes of the catalog and begins the erasures that the home region has begun.
func (f *follower) step(ctx context.Context) error {
	home, err := f.home.Open(ctx)
	if err != nil {
		return err
	}
	if f.catalog == nil {
		if err := f.start(ctx, home); err != nil {
			return err
		}
	}
	// Read first and begin last: a merge moves the user's blocks and follows, which must be current.
	users, err := home.Databases[0].Unfinished(ctx, store.MaxErase)
	if err != nil {
		return err
	}
	if _, err := f.catalog.Drain(ctx); err != nil {
		return err
	}
	return errors.Join(f.begin(ctx, home, users), f.compare(ctx))
}

// start refuses to follow a database of another service, such as an empty one in place of a lost
// home region: the catalog here would be deleted.
func (f *follower) start(ctx context.Context, home *tier5.Stores) error {
	c := catalogCopier(f.own, home)
	theirs, err := c.From.HashKey(ctx)
	if err != nil {
		return err
	}
	ours, err := c.To.HashKey(ctx)
	if err != nil {
		return err
	}
	if member, err := tier5.Member(ctx, home.Databases[0]); err != nil {
		return err
	} else if theirs != ours || member != home.Region {
		return fmt.Errorf("the database of %s is not one that this region has joined; if it was lost, put a region that has the data first in regions, and let %[1]s join", home.Region)
	}
	if err := c.Start(ctx); err != nil {
		return err
	}
	f.catalog = c
	return nil
}

func (f *follower) begin(ctx context.Context, home *tier5.Stores, users []likes.UserID) error {
	if len(users) == 0 {
		return nil
	}
	keys := make([]tables.Row, len(users))
	for i, u := range users {
		hash := home.Databases[0].HashUser(u)
		keys[i].Bytes = string(hash[:])
	}
	here, err := f.catalog.To.Get(ctx, tables.Erasures, keys)
	if err != nil || len(here) == len(keys) {
		return err
	}
	known := make(map[string]bool, len(here))
	for _, r := range here {
		known[r.Bytes] = true
	}
	there, err := f.catalog.From.Get(ctx, tables.Erasures, keys)
	if err != nil {
		return err
	}
	var erased []likes.UserID
	for _, r := range there {
		user, into := likes.UserID(r.N[tables.Erasures.Index("user_id")]), likes.UserID(r.N[tables.Erasures.Index("into_id")])
		switch {
		case known[r.Bytes] || tables.IsFinished(r):
		case into == 0:
			erased = append(erased, user)
		default:
			err = errors.Join(err, f.erasures.BeginErase(ctx, []likes.UserID{user}, into))
		}
	}
	if len(erased) > 0 {
		err = errors.Join(err, f.erasures.BeginErase(ctx, erased, 0))
	}
	return err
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
