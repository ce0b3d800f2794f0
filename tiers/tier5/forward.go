package tier5

import (
	"context"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// atHome runs the change function against the stores of the home region. It then checks that the same region is still
// home, because a change in a former home region could be lost. Promoting a new home region updates the stored topology
// first, and copies the data afterwards. So if the check passes, any later promotion will copy the change.
func (r *Regions) atHome(ctx context.Context, change func(context.Context, *Stores) error) error {
	v := r.View()
	if !v.TakesChanges(v.Home) {
		return errPromotion
	}
	checked := func(ctx context.Context, home *Stores) error {
		if !home.SameService(r.own) {
			return likes.Errorf(likes.ErrUnavailable, "the database of the home region, %s, does not have this service's data", home.Region)
		}
		if err := change(ctx, home); err != nil {
			return err
		}
		if err := r.checkHome(ctx, home); err != nil {
			return likes.Errorf(likes.ErrUncertain, "the change may not last: %w", err)
		}
		return nil
	}
	if v.HomePeer == nil {
		return checked(ctx, r.own)
	}
	return v.HomePeer.ask(ctx, checked)
}

var errPromotion = likes.Errorf(likes.ErrUnavailable, "the home region is changing; if this lasts, run `likectl regions promote` again")

func (r *Regions) checkHome(ctx context.Context, home *Stores) error {
	t, err := home.Topology(ctx)
	if err == nil && !r.learn(t).TakesChanges(home.Region) {
		return errPromotion
	}
	return err
}

// FollowerName returns the name that identifies a region as a reader of the home region's table changes.
func FollowerName(region string) string { return "region " + region }

// copyWait is how long a request waits for its change to be copied from the home region to this region.
const copyWait = 2 * time.Second

// ChangeCatalog makes a change in the home region. If this region is not home, ChangeCatalog then waits up to copyWait for
// the change to be copied to this region. The copy lets the client read its own write, and survives the loss of the home
// region.
func (r *Regions) ChangeCatalog(ctx context.Context, change func(context.Context, *Stores) error) error {
	var changed *Stores
	err := r.atHome(ctx, func(ctx context.Context, home *Stores) error {
		if err := r.checkHome(ctx, home); err != nil {
			return err
		}
		changed = home
		return change(ctx, home)
	})
	if err == nil && changed != r.own {
		ctx, cancel := context.WithTimeout(ctx, copyWait)
		defer cancel()
		// The change is stored even if the wait fails.
		_ = catalogTables{changed.Tables(), changed}.eachFeed(ctx, func(_ int64, db tables.Feed) error {
			awaitCopied(ctx, db, FollowerName(r.own.Region))
			return nil
		})
	}
	return err
}

// awaitCopied waits until the named follower region has copied the home region's pending changes. It gives up silently,
// because the home region has already stored the changes.
func awaitCopied(ctx context.Context, home tables.Feed, follower string) {
	pending, _ := home.Changes(ctx, follower, 0, tables.Page)
	if len(pending) == 0 {
		return
	}
	for last := pending[len(pending)-1].ID; len(pending) > 0 && pending[0].ID <= last && retry.Sleep(ctx, 50*time.Millisecond) == nil; {
		pending, _ = home.Changes(ctx, follower, 0, 1)
	}
}

// Catalog returns a catalog that reads from this region and writes to the home region.
func (r *Regions) Catalog(own store.Catalog) store.Catalog { return catalog{own, r} }

type catalog struct {
	store.Catalog
	regions *Regions
}

func (c catalog) PutItem(ctx context.Context, change store.ItemChange) (item visibility.Item, changed bool, err error) {
	err = c.regions.ChangeCatalog(ctx, func(ctx context.Context, home *Stores) (err error) {
		item, changed, err = home.All.PutItem(ctx, change)
		return err
	})
	return item, changed, err
}

func (c catalog) PutBlock(ctx context.Context, b store.Block, on bool) (changed bool, err error) {
	err = c.regions.ChangeCatalog(ctx, func(ctx context.Context, home *Stores) (err error) {
		changed, err = home.All.PutBlock(ctx, b, on)
		return err
	})
	return changed, err
}

func (c catalog) PutFollow(ctx context.Context, f store.Follow, on bool) (changed bool, err error) {
	err = c.regions.ChangeCatalog(ctx, func(ctx context.Context, home *Stores) (err error) {
		changed, err = home.All.PutFollow(ctx, f, on)
		return err
	})
	return changed, err
}
