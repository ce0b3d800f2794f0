package service

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/store"
	stored "likectl/pkg/store/sqlstore/profile"
)

// This file completes a configuration with what its data folder holds.

// ForCommand returns the configuration with the folder's kinds of ids and item types, where it leaves them out. A command
// gets the tier and the other rules when it opens the store.
func (f *Folder) ForCommand(e *config.Explained) config.Config {
	cfg := e.Config
	if leavesOut(e, f.textIDs()) {
		cfg.IDs = f.completeIDs(e)
	}
	if f.refusesDefaultTypes(e) {
		cfg.Items.Types = f.itemTypes()
	} else if cfg.File() == "" && !e.Sets("items.types") {
		cfg.Items.Types = f.itemTypesBeside(cfg.Items.Types)
	}
	return cfg
}

// ForServer completes a configuration that the folder would refuse only for what it leaves out, and names what it has
// added.
func (f *Folder) ForServer(e *config.Explained) (cfg config.Config, added []string) {
	cfg = f.completeTier(e)
	switch {
	case cfg.Tier != e.Config.Tier:
		added = append(added, "tier")
	case layoutDiffers(cfg, e.Config):
		added = append(added, "layout")
	}
	if leavesOut(e, f.named) {
		cfg.IDs = f.completeIDs(e)
		added = append(added, "kinds of ids")
	}
	if f.refusesDefaultTypes(e) {
		cfg.Items.Types = f.itemTypes()
		added = append(added, "item types")
	}
	if len(added) == 0 {
		return e.Config, nil
	}
	return cfg, added
}

// Rules returns the rules that the folder's store has recorded.
func (f *Folder) Rules() stored.Rules { return f.profile.Rules() }

func (f *Folder) refusesDefaultTypes(e *config.Explained) bool {
	_, conflict := store.NewItemTypes(f.types, settings.ItemTypes(e.Config))
	return conflict != nil && !e.Sets("items.types")
}

// itemTypes returns the stored item types, spelled as the last server spelled them.
func (f *Folder) itemTypes() map[string]int {
	spellings := map[string]string{}
	if f.profile.Features != nil {
		for name := range f.profile.Features.ItemTypes {
			spellings[strings.ToLower(name)] = name
		}
	}
	types := map[string]int{}
	for name, number := range f.types {
		types[cmp.Or(spellings[name], name)] = int(number)
	}
	return types
}

// itemTypesBeside returns the stored item types, and those defaults whose numbers they leave free.
func (f *Folder) itemTypesBeside(defaults map[string]int) map[string]int {
	types := f.itemTypes()
	taken := slices.Collect(maps.Values(types))
	for name, number := range defaults {
		if !slices.Contains(taken, number) {
			types[name] = number
		}
	}
	return types
}

// textIDs returns the folder's settings for ids. The first releases stored text ids without a profile.
func (f *Folder) textIDs() ids.Text {
	text := f.profile.IDs
	text.Users = text.Users || f.named.Users
	text.Items = text.Items || f.named.Items
	return text
}

// leavesOut reports whether a configuration says nothing about a kind of ids that is text.
func leavesOut(e *config.Explained, text ids.Text) bool {
	return (text.Users && !e.Sets("ids.users")) || (text.Items && !e.Sets("ids.items"))
}

func (f *Folder) completeIDs(e *config.Explained) config.IDs {
	rules := e.Config.Rules()
	held := f.textIDs()
	fill(e, "ids.users", &rules.IDs.Users, held.Users)
	fill(e, "ids.items", &rules.IDs.Items, held.Items)
	fill(e, "ids.nfc", &rules.IDs.NFC, held.NFC)
	fill(e, "ids.lowercase_uuids", &rules.IDs.LowercaseUUIDs, held.LowercaseUUIDs)
	return e.Config.WithRules(rules).IDs
}

// fill sets a key, unless the user has set it.
func fill[T any](e *config.Explained, key string, setting *T, value T) {
	if !e.Sets(key) {
		*setting = value
	}
}

// completeTier adds the folder's tier and layout, from tier 4 on. The lower tiers share their tables, so any of them may start.
func (f *Folder) completeTier(e *config.Explained) config.Config {
	cfg := e.Config
	hasTarget := f.record.Exists() && f.side().File != "" // that file has the layout
	if f.placement == nil || hasTarget || !hasLog(cfg.Data) {
		return cfg
	}
	held := f.withEdges(cfg)
	fill(e, "kafka.partitions", &cfg.Kafka.Partitions, held.Kafka.Partitions)
	fill(e, "kafka.stripes", &cfg.Kafka.Stripes, held.Kafka.Stripes)
	fill(e, "cassandra.keyspace", &cfg.Cassandra.Keyspace, held.Cassandra.Keyspace)
	if f.record.Exists() { // it has the rest
		return cfg
	}
	fill(e, "tier", &cfg.Tier, f.Tier)
	fill(e, "embedded", &cfg.Embedded, true)
	fill(e, "kafka.topic", &cfg.Kafka.Topic, held.Kafka.Topic)
	if cfg.Needs().Regions && len(f.regions) > 0 && !e.Sets("regions") {
		cfg = f.withRegions(cfg)
	}
	return cfg
}

func layoutDiffers(a, b config.Config) bool {
	a.Tier, b.Tier = planner.RegionTier, planner.RegionTier
	return planner.Fingerprint(a) != planner.Fingerprint(b) || !slices.Equal(a.RegionNames(), b.RegionNames())
}

// withEdges returns cfg at a tier that sees the folder's edges in all regions.
func (f *Folder) withEdges(cfg config.Config) config.Config {
	if at := f.placement; at != nil {
		cfg.Tier = max(cfg.Tier, planner.RegionTier)
		cfg.Embedded = true
		cfg.Cassandra.Keyspace = at.Keyspace
		cfg.Kafka.Topic = at.Topic
		cfg.Kafka.Partitions = at.Partitions
		cfg.Kafka.Stripes = at.Stripes
	}
	if len(f.regions) > 0 && !cfg.Needs().Regions {
		cfg = f.withRegions(cfg)
	}
	return cfg
}

func (f *Folder) withRegions(cfg config.Config) config.Config {
	cfg.Tier = f.Tier
	cfg.Embedded = true
	cfg.Region = f.region
	cfg.Regions = nil
	for _, name := range f.regions {
		cfg.Regions = append(cfg.Regions, config.Region{Name: name})
	}
	return cfg
}

// followFolder gives a command the tier and the regions of an embedded store. If they change, it returns the configuration
// in a [reopenError].
func (a *Assembly) followFolder(ctx context.Context) error {
	if !a.onSQLite() {
		return nil
	}
	f, err := a.folder(ctx)
	if err != nil {
		return err
	}
	cfg := f.withEdges(a.Config)
	if a.options.foldersTier {
		if cfg, err = a.atFoldersTier(ctx, f, cfg); err != nil {
			return err
		}
	}
	if planner.Fingerprint(cfg) != planner.Fingerprint(a.Config) {
		return &reopenError{cfg}
	}
	a.Config.Kafka = cfg.Kafka // a migration from a tier without a log may return to it
	return nil
}

// atFoldersTier returns cfg with exactly the tier and the log of the folder.
func (a *Assembly) atFoldersTier(ctx context.Context, f *Folder, cfg config.Config) (config.Config, error) {
	tier := cmp.Or(f.Tier, cfg.Tier)
	if f.Excludes(tier) { // only imports have filled the store
		tier = 1
	}
	cfg, err := planner.Load(cfg, migrate.Side{Tier: tier, Embedded: true})
	if err != nil || len(cfg.Kafka.Addrs) > 0 {
		return cfg, err
	}
	if config.NeedsOf(f.Tier).Log && !hasLog(cfg.Data) {
		return cfg, usageerr.Errorf("the data folder %s is at tier %d, but its log, which may hold acknowledged likes, is elsewhere; nothing was changed; "+
			"give the service's configuration with -c FILE, or start its server first", cfg.Data, f.Tier)
	}
	if cfg.Needs().Registers {
		return cfg, nil
	}
	topic, ends, err := a.logEnds(ctx)
	if len(ends) > 0 {
		cfg.Kafka.Topic = topic
		cfg.Kafka.Partitions = len(ends)
	}
	return cfg, err
}

// MigrationConfig returns the configuration from which a command derives the tiers of a migration. own is the one that
// the command was given.
func (a *Assembly) MigrationConfig(own config.Config) config.Config {
	if !a.onSQLite() {
		return own
	}
	cfg := a.Config
	if a.Migration.Record.Exists() { // new topics are named after this one, and would grow with each migration
		cfg.Kafka.Topic = own.Kafka.Topic
	}
	return cfg
}
