package planner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"likectl/migrate"
	"likectl/migrate/regionsync"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
)

// describeRegions sets the serving side's regions to the service's current ones.
func (p planner) describeRegions(ctx context.Context, from *migrate.Side) error {
	regions := p.t.Stores.Regions
	if regions == nil {
		return nil
	}
	if err := regions.Refresh(ctx); err != nil {
		return err
	}
	v, cfg := regions.View(), p.t.Config
	switch from.Region, from.Regions = cfg.Region, strings.Join(v.Regions, " "); {
	case v.Replacing != "":
		return invalid("a promotion is unfinished; run `likectl regions promote %s --execute` first", v.Home)
	case cfg.Embedded && v.Home != cfg.Home():
		return invalid("the data folder belongs to %s, which must be home for a migration; stop the server and run `likectl regions promote %[1]s --data %s --execute`", cfg.Home(), cfg.Data)
	case v.Home != cfg.Region:
		return invalid("migrations run in the home region; use --region %s, or --admin with an instance there", v.Home)
	default:
		return nil
	}
}

// withRegions sets the regions of a tier 5 target. If names is empty, it uses the regions in the target's configuration.
func (p planner) withRegions(from, to migrate.Side, names []string) (migrate.Side, error) {
	if !to.Needs().Regions {
		return to, nil
	}
	if cfg, err := Load(p.own, to); err == nil && len(names) == 0 {
		names = cfg.RegionNames()
	}
	if len(names) == 0 && to.Embedded {
		names = config.EmbeddedRegions()
	}
	if len(names) == 0 {
		return to, invalid("the configuration names no regions; give one that does with --target FILE (configs/tier5.yaml is an example)")
	}
	if to.Region, to.Regions = names[0], strings.Join(names, " "); !from.Needs().Regions || from.Embedded != to.Embedded {
		return to, nil
	}
	if to.Region = from.Region; to.Embedded && names[0] != from.Region {
		return to, invalid("the target must list %s first, since the data folder belongs to it", from.Region)
	}
	if !slices.Contains(names, from.Region) {
		return to, invalid("the target lacks the home region, %s; make another one home with `likectl regions promote NAME` first", from.Region)
	}
	return to, nil
}

// checkRegions checks a move that involves tier 5 on real servers. cfg is the target's configuration.
func (p planner) checkRegions(ctx context.Context, cfg config.Config, from, to migrate.Side) error {
	before, err := Load(p.own, from)
	if err != nil {
		return invalid("%v", err)
	}
	if before.Tier = cfg.Tier; Fingerprint(before) != Fingerprint(cfg) {
		p.Fail("home region", "the target names another Redis, Kafka, topic, layout or keyspace than the service uses", "no data moves in the home region",
			"keep the kafka settings, and the addresses and keyspace; coming from tier 4, they belong in the first entry of regions")
	}
	for _, name := range to.RegionsBeyond(from) {
		if err := p.checkRegion(ctx, cfg, name, true); err != nil {
			p.Fail("region "+name, err.Error(), "it cannot join", fmt.Sprintf("give it empty backends, and run `likectl schema up -c %s --region %s`", to.File, name))
		}
	}
	for _, name := range from.RegionsBeyond(to) {
		if err := p.checkRegion(ctx, before, name, false); err != nil {
			p.Fail("region "+name, err.Error(), "its last likes cannot be copied", "bring it back or, if it is lost for good, run `likectl regions leave "+name+"`")
		}
	}
	return nil
}

func (p planner) checkRegion(ctx context.Context, all config.Config, name string, joins bool) error {
	home := p.t.Stores.Region(p.t.Config)
	topology, err1 := home.Topology(ctx)
	cfg, err2 := Region(all, topology, name)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	s, release, err := p.t.OpenRegion(ctx, cfg, WithEdges)
	if err != nil {
		return err
	}
	defer release()
	if !joins {
		return nil
	}
	if joined, err := regionsync.HasJoined(ctx, s); joined || err != nil {
		return cmp.Or(err, errors.New("its database has been a region before"))
	}
	// Check the region as tier 4, since the mirror is not running yet.
	cfg = inRegion(cfg, migrate.Side{Tier: RegionTier}, name)
	cfg.Tier = RegionTier
	for _, f := range doctor.Run(ctx, cfg, 1).Findings {
		f.Check = name + " " + f.Check
		p.Findings = append(p.Findings, f)
	}
	return regionsync.CheckEmpty(ctx, s, home)
}
