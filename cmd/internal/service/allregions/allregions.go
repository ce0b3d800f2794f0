// Package allregions carries out the commands that need every region of a service: join, leave and promote.
package allregions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/migrate/regionsync"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
	"likectl/tiers/tier5"
)

// Regions is a command's access to the regions of a service, some of which may be down.
type Regions struct {
	// Topology is the newest topology among the reachable regions.
	tier5.Topology
	cfg     config.Config
	reached map[string]*service.Assembly
	failed  map[string]error
	opened  lifecycle.Stack
}

// reachTimeout is how long a region's databases may take to open.
const reachTimeout = 20 * time.Second

// With opens the databases of all reachable regions, runs the callback, and closes the databases. If the regions are
// embedded, With starts them in this process. In that case it fails if a server is using the data folder.
func With(ctx context.Context, cfg config.Config, do func(*Regions) error) (err error) {
	a := &Regions{cfg: cfg, reached: map[string]*service.Assembly{}, failed: map[string]error{}}
	if cfg.Embedded || len(cfg.Regions) == 0 {
		err = a.runEmbedded(ctx)
	} else {
		a.reachAll(ctx)
	}
	if err == nil {
		err = do(a)
	}
	return errors.Join(usageerr.Mark(err), a.opened.Close(context.WithoutCancel(ctx), service.Quiet()))
}

// Name names the databases of each region.
func (a *Regions) Name() string {
	names := make([]string, 0, len(a.Regions)+1)
	for _, region := range a.Regions {
		names = append(names, a.nameOf(region))
	}
	if joining := a.cfg.Region; joining != "" && !slices.Contains(a.Regions, joining) {
		names = append(names, a.nameOf(joining))
	}
	return strings.Join(names, "; ")
}

func (a *Regions) nameOf(region string) string {
	if opened := a.reached[region]; opened != nil {
		return region + ": " + opened.StoreName()
	}
	return region + ": out of reach"
}

// ErrNoRegions is returned for a service below tier 5.
var ErrNoRegions = usageerr.Errorf("no regions are configured; give the configuration of a tier 5 service with -c; configs/tier5.yaml is an example")

func (a *Regions) runEmbedded(ctx context.Context) error {
	if a.cfg.Postgres.DSN != "" || service.RequireStore(a.cfg) != nil {
		return ErrNoRegions
	}
	region, err := service.Assemble(ctx, a.cfg, service.Options{})
	if locked := (*datadir.LockedError)(nil); errors.As(err, &locked) {
		return usageerr.Errorf("a server is using the data folder %s; stop it first; nothing was changed", a.cfg.Data)
	} else if err != nil {
		return err
	}
	a.opened.Push("regions", region.Close)
	if region.Regions.Embedded() == nil {
		return ErrNoRegions
	}
	a.cfg, a.Topology = region.Config, region.Stores.Regions.View().Topology
	for _, r := range region.Regions.Embedded() {
		a.reached[r.Config.Region] = r.Assembly
	}
	return nil
}

func (a *Regions) reachAll(ctx context.Context) {
	for names := a.cfg.RegionNames(); len(names) > 0; names = names[1:] {
		if _, tried := a.failed[names[0]]; !tried {
			a.failed[names[0]] = a.reach(ctx, names[0])
			names = append(names, a.Regions...) // the topology may have regions that are not configured
		}
	}
	if !a.Exists() {
		a.Home, a.Regions = a.cfg.Home(), a.cfg.RegionNames()
	}
}

func (a *Regions) reach(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	cfg, err := planner.Region(a.cfg, a.Topology, name)
	if err != nil {
		return err
	}
	r, err := service.OpenStores(ctx, cfg, planner.Databases, nil)
	if err != nil {
		return err
	}
	a.opened.Push("region "+name, r.Close)
	t, err := r.Databases.Region().Topology(ctx)
	if err != nil {
		return fmt.Errorf("region %s: %w", name, err)
	}
	a.reached[name] = r
	if t.After(a.Topology) {
		a.Topology = t
	}
	return nil
}

// Whole returns the stores of a region, after opening its log and its edge store. It fails unless the configured topic
// is the region's only one.
func (a *Regions) Whole(ctx context.Context, name string) (*tier5.Stores, error) {
	if region := a.reached[name]; region != nil && !a.cfg.Embedded {
		switch r, err := migrate.Load(ctx, region.Migration.Registry); {
		case err != nil:
			return nil, err
		case r.Active() && r.Repartitions():
			return nil, usageerr.Errorf("the regions are changing their topic; finish that migration or roll it back first")
		case slices.Contains(r.Retired, a.cfg.Kafka.Topic):
			return nil, usageerr.Errorf("the service no longer uses topic %s; repeat this with -c %s", a.cfg.Kafka.Topic, r.Side(r.Serving()).File)
		}
	}
	return a.addStores(ctx, name)
}

func (a *Regions) addStores(ctx context.Context, name string) (*tier5.Stores, error) {
	region := a.reached[name]
	if region == nil {
		return nil, cmp.Or(a.failed[name], usageerr.Errorf("%q is not one of the regions %v", name, a.Regions))
	}
	err := region.AddStores(ctx, planner.WithLog)
	return region.Databases.Region(), err
}

// home returns the home region's databases. If they have no topology yet, it stores a.Topology there.
func (a *Regions) home(ctx context.Context) (*tier5.Stores, error) {
	region := a.reached[a.Home]
	if region == nil {
		return nil, fmt.Errorf("the home region is out of reach; if it is lost, run `likectl regions promote NAME --lost` first: %w", a.failed[a.Home])
	}
	home := region.Databases.Region()
	_, err := home.Adopt(ctx, a.Topology)
	return home, err
}

// Join copies the home region's data to the configured region. If that region has already joined, Join succeeds even
// while all other regions are down.
func (a *Regions) Join(ctx context.Context, progress func(rows int)) (j regionsync.Joined, err error) {
	name := a.cfg.Region
	if name == "" || (name == a.Home && a.Epoch == 0) {
		return j, usageerr.Errorf("name the region that joins with --region; %s is the home region, which the others join", a.Home)
	}
	if region := a.reached[name]; region != nil {
		if j.Already, err = regionsync.HasJoined(ctx, region.Databases.Region()); j.Already || err != nil {
			return j, err
		}
	}

	if _, err := a.home(ctx); err != nil {
		return j, err
	}
	r, err := migrate.Load(ctx, a.reached[a.Home].Migration.Registry)
	if err != nil {
		return j, err
	}
	if r.Regional && !r.Open()[0].Needs().Regions {
		return j, usageerr.Errorf("the service has been migrated away from tier 5; add regions with `likectl migrate`; nothing was changed")
	}

	for _, name := range []string{a.Home, name} {
		if _, err := a.Whole(ctx, name); err != nil {
			return j, err
		}
		// A token that one region has issued must be valid in the other regions, so all regions need the same secret.
		if err := a.reached[name].RequireSecret(ctx); err != nil {
			return j, fmt.Errorf("all regions need the same secret; copy it from an instance in %s, or set LIKECTL_SECRET: %w", a.Home, err)
		}
	}

	joining := a.reached[name]
	if err := joining.AddDeadLetters(ctx); err != nil {
		return j, err
	}
	return regionsync.Join(ctx, joining.Databases.Region(), a.reached[a.Home].Databases.Region(), progress)
}

// Leave removes a region without copying anything from it.
func (a *Regions) Leave(ctx context.Context, name string) error {
	if name == a.Home {
		return usageerr.Errorf("%s is the home region; run `likectl regions promote NAME` first; nothing was changed", name)
	}
	home, err := a.home(ctx)
	if err != nil {
		return err
	}
	return regionsync.Leave(ctx, home, name)
}

// Promote makes the named region the home region; see [regionsync.Promotion].
func (a *Regions) Promote(ctx context.Context, name string, lost, execute bool) (out regionsync.Promoted, err error) {
	p := regionsync.Promotion{Topology: a.Topology, Lost: lost, Execute: execute, Log: service.Quiet()}
	if !a.Has(name) {
		return out, usageerr.Errorf("%q is not one of the regions %v; nothing was changed", name, a.Regions)
	}
	if p.Home, err = a.addStores(ctx, name); err != nil {
		return out, err
	}
	if joined, err := regionsync.HasJoined(ctx, p.Home); !joined || err != nil {
		return out, cmp.Or(err, usageerr.Errorf("region %s has not joined yet; nothing was changed", name))
	}
	for _, region := range a.Regions {
		opened := a.reached[region]
		if opened == nil {
			continue
		}
		if r, err := migrate.Load(ctx, opened.Migration.Registry); region == a.Home && (err != nil || r.Active()) {
			return out, cmp.Or(err, usageerr.Errorf("a migration is under way; finish it or roll it back first; nothing was changed"))
		}
		p.Regions = append(p.Regions, opened.Databases.Region())
	}
	return p.Run(ctx)
}

// HasEmbeddedRegions reports whether the data folder contains other regions' folders.
func HasEmbeddedRegions(cfg config.Config) bool {
	_, err := os.Stat(filepath.Join(cfg.Data, "regions"))
	return err == nil
}
