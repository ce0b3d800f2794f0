// Package settings connects a configuration with the profile that pkg/store/sqlstore/profile keeps in a store. It records a server's
// settings, completes those of a command, and rejects a configuration that contradicts the profile or the data.
package settings

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore"
	stored "likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// Databases are a service's open databases, with the configuration to check against them.
type Databases struct {
	Config *config.Config
	Stores *tiers.Stores
	// ForMigration is set if the store was opened for a migration, which may still be copying data into it.
	ForMigration bool

	counters atomic.Pointer[likes.CounterNames]
}

// Region returns the stores as a region of tier 5.
func (d *Databases) Region() *tier5.Stores { return d.Stores.Region(*d.Config) }

// Tables returns row-level access to each database.
func (d *Databases) Tables() []tables.Store {
	return tables.Map(d.Region().Databases, sqlstore.Database.Tables)
}

// Profile holds the settings that a store's servers use. Servers save it in the store when they start. A command uses
// these settings, or fails if its configuration contradicts them.
type Profile struct {
	// Tier is 0 until a server has written the profile.
	Tier  int    `json:"tier"`
	Topic string `json:"topic,omitempty"`
	// Regions lists the region names, starting with the home region.
	Regions  []string        `json:"regions,omitempty"`
	IDs      ids.Text        `json:"text_ids"`
	Counters config.Counters `json:"counters,omitempty"`
	Policy   stored.Policy   `json:"-"`
}

func fromStored(p stored.Profile) Profile {
	return Profile{p.Tier, p.Topic, p.Regions, p.IDs, configCounters(p.Counters), p.Policy}
}

// Read returns the profile stored in db, which must be the service's first database. Without one it returns the
// zero Profile.
func Read(ctx context.Context, db tables.Store) (p Profile, err error) {
	read, err := stored.Read(ctx, db)
	return fromStored(read), err
}

// EditProfile writes the profile if edit changes it. Rules that edit removes are kept.
func (d *Databases) EditProfile(ctx context.Context, edit func(*Profile)) error {
	return stored.Edit(ctx, d.Tables()[0], func(s *stored.Profile) {
		p := fromStored(*s)
		edit(&p)
		*s = stored.Profile{Tier: p.Tier, Topic: p.Topic, Regions: p.Regions, IDs: p.IDs, Counters: p.Counters.Recorded(), Policy: p.Policy, Features: s.Features, Guards: s.Guards}
	})
}

// RecordProfile records the tier as the one that serves the store. It records the tier's rules only if the store has none.
func (d *Databases) RecordProfile(ctx context.Context) error {
	if err := d.syncTextIDs(ctx); err != nil {
		return err
	}
	return stored.Edit(ctx, d.Tables()[0], func(p *stored.Profile) {
		if !p.HasRules() {
			p.IDs = d.Config.IDs.Text()
			p.Counters = d.Config.Counters.Recorded()
			p.Policy = d.Config.Policy()
		}
		d.describeTier(p)
	})
}

// RecordTier is [Databases.RecordProfile] for a command, whose configuration may lack the rules. A store without rules keeps
// no tier either, so that an import can still give it some.
func (d *Databases) RecordTier(ctx context.Context) error {
	return stored.Edit(ctx, d.Tables()[0], func(p *stored.Profile) {
		if p.HasRules() {
			d.describeTier(p)
		}
	})
}

// ReplaceRules is [Databases.RecordProfile] for an API server that has started, which alone replaces the rules. It returns
// the earlier ones.
func (d *Databases) ReplaceRules(ctx context.Context, rules stored.Rules) (earlier stored.Rules, err error) {
	viewErr := d.syncTextIDs(ctx)
	err = stored.Replace(ctx, d.Tables()[0], func(p *stored.Profile) {
		earlier = p.Rules()
		p.SetRules(rules)
		d.describeTier(p)
	})
	return earlier, cmp.Or(viewErr, err)
}

func (d *Databases) describeTier(p *stored.Profile) {
	p.Tier, p.Regions = d.Config.Tier, d.Config.RegionNames()
	p.Topic = cmp.Or(planner.SideOf(*d.Config).Topic, p.Topic) // a tier without a log keeps the topic, which may have unapplied records
}

// syncTextIDs updates the marker file and the SQL views, which depend on the kinds of ids.
func (d *Databases) syncTextIDs(ctx context.Context) error {
	if _ = os.Remove(TextUsersMarker(*d.Config)); d.Stores.Engine == tiers.Postgres && d.Config.IDs.Text().Users {
		_ = os.WriteFile(TextUsersMarker(*d.Config), nil, 0o600) // the folder may be read-only
	}
	return d.syncViews(ctx, d.Config.IDs.Text(), ItemTypes(*d.Config))
}

// syncViews creates the SQL views, at the tiers whose first database has all likes.
func (d *Databases) syncViews(ctx context.Context, text ids.Text, spellings map[string]likes.ItemType) error {
	if d.Config.Needs().Log {
		return nil
	}
	if err := stored.RecordSpellings(ctx, d.Tables()[0], spellings); err != nil {
		return err
	}
	return d.Stores.Databases[0].SyncViews(ctx, text)
}

// Profile returns the store's profile. For a store of an earlier release, which has none, it
// derives the tier and the regions from the data.
func (d *Databases) Profile(ctx context.Context) (Profile, error) {
	p, err := Read(ctx, d.Tables()[0])
	if err != nil || p.Tier != 0 {
		return p, err
	}
	if applied, err := d.Stores.Databases[0].Progress(ctx, d.Config.Kafka.Topic); err != nil {
		return p, err
	} else if len(applied) > 0 {
		p.Tier = 3
	}
	member, err := d.Member(ctx)
	if member == "" {
		return p, err
	}
	if p.Tier = 5; d.Stores.Engine == tiers.SQLite {
		folders, _ := os.ReadDir(filepath.Join(d.Config.Data, "regions")) // only the home region has this folder
		for i, folder := range folders {
			if i == 0 {
				p.Regions = []string{member}
			}
			if folder.IsDir() {
				p.Regions = append(p.Regions, folder.Name())
			}
		}
	}
	return p, nil
}

// Member returns the region that the store belongs to, or "".
func (d *Databases) Member(ctx context.Context) (string, error) {
	return tier5.Member(ctx, d.Region().Databases[0])
}

// RecordIDs saves in the profile which ids are text and how they are normalized.
func (d *Databases) RecordIDs(ctx context.Context, text ids.Text) error {
	return d.EditProfile(ctx, func(p *Profile) { p.IDs = text })
}

// CheckRegions rejects a configuration that lacks some of the service's regions, because an erasure would miss those
// regions. A tier 5 server may still start with such a configuration, so that it can accept likes.
func (d *Databases) CheckRegions(ctx context.Context, starting bool) error {
	topology, err := tier5.ReadTopology(ctx, d.Tables()[0])
	if err == nil && !topology.Exists() { // earlier releases stored no topology, so use the profile
		var p Profile
		if p, err = d.Profile(ctx); !config.NeedsOf(p.Tier).Regions {
			return err
		}
		topology.Regions = p.Regions
	}
	if err != nil || starting && (d.Config.Needs().Regions || len(topology.Regions) == 0) {
		return err
	}
	if !d.Config.Needs().Regions {
		if member, err := d.Member(ctx); err != nil || slices.Equal(topology.Regions, []string{member}) {
			return err
		}
		return usageerr.Errorf("this store is one region of tier 5, and tier %d would miss the others; nothing was changed; "+
			"use the configuration that the servers of tier 5 run with, or leave that tier with `likectl migrate`", d.Config.Tier)
	}
	for _, name := range topology.Regions {
		if _, err := planner.Region(*d.Config, topology, name); err != nil {
			return usageerr.Errorf("%v; nothing was changed", err)
		}
		if !topology.Exists() && !slices.Contains(d.Config.RegionNames(), name) {
			return usageerr.Errorf("the service has the regions %v, but the configuration has %v; nothing was changed", topology.Regions, d.Config.RegionNames())
		}
	}
	return nil
}
