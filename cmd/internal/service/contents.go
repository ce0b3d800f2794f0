package service

import (
	"context"
	"path/filepath"
	"slices"

	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore"
	stored "likectl/pkg/store/sqlstore/profile"
	"likectl/tiers"
)

// logTier is the one tier that has a log and keeps its edges in the SQL tables.
const logTier = 3

// Folder describes the embedded store in a data folder.
type Folder struct {
	// Tier is 0 if no tier has claimed the store, as after an import.
	Tier int

	record  migrate.Record
	profile stored.Profile
	// topic is the topic that may have unapplied likes, even if Tier has no log.
	topic     string
	placement *store.Placement // nil below tier 4
	// region owns the folder. It and regions are empty if the migration record names the regions.
	region  string
	regions []string
	// named says which kinds of text ids are stored.
	named ids.Text
	types map[string]likes.ItemType
	// usedBelowTier4 is set if tier 1, 2 or 3 has written edges or offsets.
	usedBelowTier4 bool
}

// ReadFolder describes the embedded store that cfg selects, without locking or changing it. It finds nothing if cfg or the
// folder leads to Postgres, or if the store cannot be read. Opening the store reports why.
func ReadFolder(ctx context.Context, cfg config.Config) (f *Folder) {
	if cfg.Postgres.DSN != "" {
		return &Folder{}
	}
	registry, err := migrate.OpenFile(planner.RecordIn(cfg.Data))
	if err != nil {
		return &Folder{}
	}
	record, err := migrate.Load(ctx, registry)
	unread := &Folder{record: record}
	if err != nil || unread.MovedToPostgres() || refuseLeftover(cfg) != nil || !datadir.HasDatabase(cfg.Data) {
		return unread
	}
	err = sqlite.View(ctx, datadir.DatabaseIn(cfg.Data), func(db *sqlite.Store) (err error) {
		f, err = readFolder(ctx, cfg, registry, db)
		return err
	})
	if err != nil {
		return unread
	}
	return f
}

// folder is [ReadFolder] for an open embedded tier.
func (a *Assembly) folder(ctx context.Context) (*Folder, error) {
	return readFolder(ctx, a.Config, a.local.registry, a.local.db)
}

// readFolder decides what a folder holds, for servers and commands alike. The migration record outranks the place of the
// edges, which outranks the profile of the last server.
func readFolder(ctx context.Context, cfg config.Config, registry migrate.Registry, db *sqlite.Store) (f *Folder, err error) {
	f = &Folder{}
	if f.record, err = migrate.Load(ctx, registry); err != nil {
		return f, err
	}
	if f.profile, err = stored.Read(ctx, db.Tables()); err != nil {
		return f, err
	}
	databases := settings.Databases{Config: &cfg, Stores: new(embeddedStores(db))}
	served, err := databases.Profile(ctx) // unlike f.profile, it has the tier of the first releases' stores
	if err != nil {
		return f, err
	}
	placements, err := db.Placements(ctx)
	if err != nil {
		return f, err
	}
	f.findTier(served, placements)
	if len(f.regions) > 0 {
		if f.region, err = databases.Member(ctx); err != nil {
			return f, err
		}
	}
	err = f.readUse(ctx, db)
	return f, err
}

func embeddedStores(db *sqlite.Store) tiers.Stores {
	// The zero value of Slots assigns all slots to this database.
	return tiers.Stores{Engine: tiers.SQLite, All: db, Databases: []sqlstore.Database{db}}
}

// side returns the serving side of the migration record, which must exist.
func (f *Folder) side() migrate.Side { return f.record.Open()[0] }

// MovedToPostgres reports whether a migration has taken the likes out of the folder.
func (f *Folder) MovedToPostgres() bool { return f.record.Exists() && !f.side().Embedded }

func (f *Folder) findTier(served settings.Profile, placements []store.Placement) {
	f.Tier = min(served.Tier, logTier)
	f.topic = served.Topic
	if f.record.Exists() {
		f.Tier = f.side().Tier
		// After a migration, a server of tier 3 may be given another topic.
		servedSince := f.Tier == logTier && served.Tier == logTier && !f.record.Active()
		if !servedSince || f.topic == "" || slices.Contains(f.record.Retired, f.topic) {
			f.topic = f.side().Topic
		}
	}
	for _, at := range placements {
		if !f.record.Exists() || at.Topic == f.topic {
			f.Tier = max(f.Tier, planner.RegionTier)
			f.topic = at.Topic
			f.placement = &at
		}
	}
	if len(served.Regions) > 0 && !f.record.Regional {
		f.Tier = served.Tier
		f.regions = served.Regions
	}
}

// readUse looks for the data that fixes the tier, the kinds of ids and the item types.
func (f *Folder) readUse(ctx context.Context, db *sqlite.Store) (err error) {
	if f.named.Users, err = stored.HasNames(ctx, db.Tables(), ids.Users); err != nil {
		return err
	}
	if f.named.Items, err = stored.HasNames(ctx, db.Tables(), ids.Items); err != nil {
		return err
	}
	if f.types, err = db.ItemTypes(ctx); err != nil {
		return err
	}
	if f.placement != nil {
		return nil
	}
	page, err := db.WalkEdges(ctx, likes.Edge{}, 1)
	if err != nil {
		return err
	}
	offsets, err := db.Progress(ctx, f.topic)
	f.usedBelowTier4 = len(page.Members) > 0 || page.Next != (likes.Edge{}) || len(offsets) > 0
	return err
}

// hasLog reports whether the substitute for Kafka has ever run in a data folder.
func hasLog(data string) bool { return exists(filepath.Join(data, logFolder)) }

// Excludes reports whether a tier would not see the folder's likes, so that only a migration leads there.
func (f *Folder) Excludes(tier int) bool {
	switch {
	case f.record.Exists(): // a server follows the record
		return false
	case f.placement == nil:
		return f.usedBelowTier4 && config.NeedsOf(tier).Registers
	case len(f.regions) > 1:
		return tier < f.Tier
	default:
		return tier < planner.RegionTier
	}
}
