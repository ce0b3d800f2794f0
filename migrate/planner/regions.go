package planner

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"likectl/migrate"
	"likectl/migrate/regionsync"
	"likectl/pkg/config"
	"likectl/pkg/store/kafka/mirror"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// RegionStores says which stores of a region are opened.
type RegionStores int

// Each value also opens the stores of the values before it.
const (
	Databases RegionStores = iota
	WithEdges
	// WithLog also opens the log, and creates missing topics.
	WithLog
)

// loadFile loads a configuration file. It ignores LIKECTL_REGION, which would be an error below tier 5.
func loadFile(path string) (config.Config, error) {
	return config.Load(path, map[string]any{"region": ""})
}

// inRegion returns cfg with the backends of the named region, or of the first region if the name is unknown.
func inRegion(cfg config.Config, side migrate.Side, region string) config.Config {
	if side.Embedded && side.Regions != "" {
		cfg.Regions = named(side.RegionNames())
	}
	if len(cfg.Regions) > 0 {
		cfg = cfg.In(cfg.Regions[max(0, slices.Index(cfg.RegionNames(), region))])
	}
	if !side.Needs().Regions {
		cfg.Region, cfg.Regions, cfg.Global = "", nil, config.Default().Global
	}
	return cfg
}

func named(names []string) []config.Region {
	return tables.Map(names, func(name string) config.Region { return config.Region{Name: name} })
}

// Region returns the configuration of the named region. If the region joined after the process loaded its
// configuration, Region looks in the current configuration file and in t.Files.
func Region(own config.Config, t tier5.Topology, name string) (config.Config, error) {
	if i := slices.Index(own.RegionNames(), name); i >= 0 {
		return own.In(own.Regions[i]), nil
	}
	if own.Embedded {
		own.Regions = append(slices.Clone(own.Regions), config.Region{Name: name})
		return Region(own, t, name)
	}
	for _, file := range append([]string{own.File()}, t.Files...) {
		cfg, _ := loadFile(file) // a file that is gone has no regions
		if i := slices.Index(cfg.RegionNames(), name); i >= 0 {
			return own.In(cfg.Regions[i]), nil
		}
	}
	return own, fmt.Errorf("the service has the region %s, but the configuration does not; add it or, if it is gone for good, run `likectl regions leave %[1]s`", name)
}

// regionsMove returns the move that adds or removes regions.
func (t *Tier) regionsMove(own config.Config, r *migrate.Record) migrate.Move {
	source, target := r.Side(migrate.Source), r.Side(migrate.Target)
	open := func(ctx context.Context, name string, stores RegionStores) (*tier5.Stores, func(), error) {
		cfg, err := Region(t.Config, tier5.Topology{Files: []string{target.File, source.File}}, name)
		if err != nil {
			return nil, nil, err
		}
		return t.OpenRegion(ctx, cfg, stores)
	}

	m := regionsync.Move{
		Home: t.Stores.Region(t.Config), Operator: t.Embedded, EventRetention: t.Config.Events.Retention, Estimate: logged{t}.Estimate,
		Open: func(ctx context.Context, name string) (*tier5.Stores, func(), error) { return open(ctx, name, WithLog) },
	}
	m.Home.Region = cmp.Or(m.Home.Region, target.Region)
	if m.Operator != nil {
		return m
	}

	// The regions are not embedded, so an operator must start their servers and the mirror.
	m.Operator = regionsync.Manual{
		File: target.File,
		Mesh: func() (mirror.Mesh, error) {
			cfg, err := Load(own, target)
			cfg.Regions = slices.DeleteFunc(slices.Clone(cfg.Regions), func(r config.Region) bool { return !slices.Contains(target.RegionNames(), r.Name) })
			return cfg.Mesh(), err
		},
		Instances: func(ctx context.Context, name string) ([]migrate.Member, error) {
			s, release, err := open(ctx, name, Databases)
			if err != nil {
				return nil, fmt.Errorf("%w; if it is lost for good, run `likectl regions leave %s`", err, name)
			}
			defer release()
			status, err := migrate.Control{Registry: sqlstore.AsShared(s.Databases[0])}.Do(ctx, migrate.Request{Action: migrate.ActionStatus})
			return status.Instances, err
		},
	}
	return m
}
