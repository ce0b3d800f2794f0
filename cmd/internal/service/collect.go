package service

import (
	"context"
	"errors"

	"likectl/migrate"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/keycollect"
	"likectl/tiers/tier5"
)

// CollectIDs deletes the text ids of unused items in all regions.
func CollectIDs(ctx context.Context, cfg config.Config, o keycollect.Options) (sum keycollect.Summary, err error) {
	a, err := Assemble(ctx, cfg, Options{})
	if err != nil {
		return sum, err
	}
	defer func() { err = errors.Join(err, a.Close(context.WithoutCancel(ctx))) }()
	if o.Opened != nil {
		o.Opened(a.StoreName())
	}

	switch err := a.Databases.CheckIDs(ctx, false); {
	case err != nil:
		return sum, err
	case !a.Codec.Items:
		return sum, usageerr.Errorf("the items have integer ids, which take no room of their own")
	case a.Migration.Record.Active():
		return sum, usageerr.Errorf("ids cannot be collected during a migration; finish it or roll it back first")
	}

	// Block slot moves in every region: the scan could miss a row that moves between databases.
	if len(a.Postgres) > 1 {
		release, err := a.shared.LockMove(ctx)
		if err != nil {
			return sum, err
		}
		defer release()
	}
	for _, p := range a.Stores.Regions.Peers() {
		region, err := p.Open(ctx)
		if err != nil {
			return sum, err
		}
		release, err := region.HoldSlots(ctx)
		if err != nil {
			return sum, usageerr.Mark(err)
		}
		defer release()
	}

	if a.onSQLite() { // SQLite has no statistics
		o.Expect = nil
	}
	c := keycollect.Collector{
		Options:    o,
		Names:      a.Stores.SpreadRows(),
		Dictionary: ids.Config{Secret: func() [16]byte { return a.Stores.All.HashUser(0) }, Collide: Collide},
		Copies:     a.derived,
	}
	addDatabases := func(_ config.Config, region *tier5.Stores) (int64, error) {
		for _, db := range region.Databases {
			c.Databases = append(c.Databases, db)
		}
		return 0, nil
	}
	_, _ = addDatabases(a.Config, a.Databases.Region())
	if _, err := a.Regions.peers.Sum(ctx, addDatabases); err != nil {
		return sum, err
	}

	c.Stopped = func(ctx context.Context) error { return requireStopped(ctx, c.Databases) }
	if !o.DryRun {
		if err := c.Stopped(ctx); err != nil {
			return sum, err
		}
		// Record in the profile that items have text ids. This could not be inferred from the data if every text id were
		// deleted.
		if err := a.Databases.RecordIDs(ctx, a.Codec.Text); err != nil {
			return sum, err
		}
	}

	if err := a.Barrier(ctx); err != nil {
		return sum, err
	}
	return c.Run(ctx)
}

// requireStopped fails if an instance is registered in any Postgres database. An embedded store is protected by
// the data folder's lock instead.
func requireStopped(ctx context.Context, all []keycollect.Database) error {
	for _, db := range all {
		registry, shared := db.(migrate.Registry)
		if !shared {
			continue
		}
		listed, err := migrate.MayReturn(ctx, registry) // with keys in its memory or its spool
		if err != nil {
			return err
		}
		if len(listed) > 0 {
			return usageerr.Errorf("instance %s may be using these ids; stop all instances, or if it is gone for good run `likectl migrate evict '%[1]s' --execute`", listed[0].Name)
		}
	}
	return nil
}
