package tier5

import (
	"context"
	"errors"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
)

// CatalogTables is like [Stores.Tables], but its reads and its feed include the items and text ids in other databases.
// Writes and snapshots still use only the first database.
func (s *Stores) CatalogTables() tables.Store { return catalogTables{s.Tables(), s} }

// keySampler is a store whose scans can be divided into ranges.
type keySampler interface {
	SampleKeys(ctx context.Context, t *tables.Table, n int) ([]tables.Row, error)
}

var _ keySampler = catalogTables{}

// boundedFeed is a feed that knows the id of its newest change.
type boundedFeed interface {
	NewestChange(ctx context.Context, follower string) (int64, error)
}

type catalogTables struct {
	tables.Store
	region *Stores
}

func (c catalogTables) Scan(ctx context.Context, t *tables.Table, after *tables.Row, limit int) ([]tables.Row, error) {
	return c.read(ctx, t, func(r tables.Reader) ([]tables.Row, error) { return r.Scan(ctx, t, after, limit) })
}

func (c catalogTables) Get(ctx context.Context, t *tables.Table, keys []tables.Row) ([]tables.Row, error) {
	return c.read(ctx, t, func(r tables.Reader) ([]tables.Row, error) { return r.Get(ctx, t, keys) })
}

func (c catalogTables) read(ctx context.Context, t *tables.Table, query func(tables.Reader) ([]tables.Row, error)) ([]tables.Row, error) {
	if !slices.Contains(tables.Spreadable(), t) {
		return query(c.Store)
	}
	if several, ok := c.region.All.(*multidb.Store); ok {
		return query(several.SpreadRows())
	}
	rows, err := query(c.Store)
	if err != nil {
		return nil, err
	}
	// Rows that have moved to an unknown database must not pass for deleted, or a private item would become public.
	layout, err := tables.LayoutOf(ctx, c.Store)
	if layout.Divided() || layout.Move != 0 {
		return nil, likes.Errorf(likes.ErrUnavailable, "the configuration lacks a database of region %s: %w", c.region.Region, tables.ErrElsewhere)
	}
	return rows, err
}

// SampleKeys lets a scan be divided into ranges. Slots are hashes, so the first database's keys stand for all.
func (c catalogTables) SampleKeys(ctx context.Context, t *tables.Table, n int) ([]tables.Row, error) {
	if db, ok := c.Store.(keySampler); ok {
		return db.SampleKeys(ctx, t, n)
	}
	return nil, nil
}

func (c catalogTables) Estimate(ctx context.Context, t *tables.Table) (sum int64, err error) {
	for _, db := range c.region.Databases {
		n, err := db.Tables().Estimate(ctx, t)
		if sum += n; err != nil || !slices.Contains(tables.Spreadable(), t) {
			return sum, err
		}
	}
	return sum, nil
}

// Follow includes the databases without items, so that they record changes from the moment they get some.
func (c catalogTables) Follow(ctx context.Context, follower string, followed []*tables.Table) error {
	err := c.Store.Follow(ctx, follower, followed)
	for _, db := range c.region.Databases[1:] {
		err = errors.Join(err, db.Tables().Follow(ctx, follower, tables.Spreadable()))
	}
	return err
}

func (c catalogTables) Unfollow(ctx context.Context, follower string) error {
	return errors.Join(tables.Map(c.region.Databases, func(db sqlstore.Database) error { return db.Tables().Unfollow(ctx, follower) })...)
}

// eachFeed calls f concurrently for the first database, and for the others if they can ever have had items.
func (c catalogTables) eachFeed(ctx context.Context, f func(database int64, db tables.Feed) error) error {
	if len(c.region.Databases) == 1 {
		return f(0, c.Store)
	}
	if first, err := tables.LayoutOf(ctx, c.Store); err != nil {
		return err
	} else if first.Version == 0 {
		return f(0, c.Store)
	}
	var all errgroup.Group
	for n, db := range c.region.Databases {
		all.Go(func() error {
			if own, err := tables.LayoutOf(ctx, db.Tables()); err != nil || own.Version == 0 {
				return err
			}
			return f(int64(n), db.Tables())
		})
	}
	return all.Wait()
}

// databaseShift is the position of the database's number in the id of a change.
const databaseShift = 55

func (c catalogTables) pages(ctx context.Context, follower string, after int64, limit int) ([][]tables.Change, error) {
	pages := make([][]tables.Change, len(c.region.Databases))
	return pages, c.eachFeed(ctx, func(n int64, db tables.Feed) (err error) {
		if n >= after>>databaseShift {
			pages[n], err = db.Changes(ctx, follower, max(0, after-n<<databaseShift), limit)
		}
		for i := range pages[n] {
			pages[n][i].ID += n << databaseShift
		}
		return err
	})
}

// ChangePages lets a copier work on all databases at once.
func (c catalogTables) ChangePages(ctx context.Context, follower string, limit int) ([][]tables.Change, error) {
	return c.pages(ctx, follower, 0, limit)
}

// NewestChanges tells a copier where it may stop in each database. SQLite is never distant, and gives no bound.
func (c catalogTables) NewestChanges(ctx context.Context, follower string) ([]int64, error) {
	newest := make([]int64, len(c.region.Databases))
	return newest, c.eachFeed(ctx, func(n int64, db tables.Feed) error {
		bounded, ok := db.(boundedFeed)
		if !ok {
			newest[n] = math.MaxInt64
			return nil
		}
		id, err := bounded.NewestChange(ctx, follower)
		newest[n] = id + n<<databaseShift
		return err
	})
}

func (c catalogTables) Changes(ctx context.Context, follower string, after int64, limit int) ([]tables.Change, error) {
	pages, err := c.pages(ctx, follower, after, limit)
	all := slices.Concat(pages...)
	return all[:min(limit, len(all))], err
}

func (c catalogTables) Acknowledge(ctx context.Context, follower string, ids []int64) (err error) {
	each := map[int64][]int64{}
	for _, id := range ids {
		n := id >> databaseShift
		each[n] = append(each[n], id-n<<databaseShift)
	}
	for n, own := range each {
		err = errors.Join(err, c.region.Databases[n].Tables().Acknowledge(ctx, follower, own))
	}
	return err
}
