package app

import (
	"context"
	"fmt"
	"io"
	"time"

	"likectl/migrate/allregions"
	"likectl/migrate/backup"
	"likectl/migrate/installation"
	"likectl/migrate/regionsync"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/doctor"
	"likectl/pkg/fromlog"
	"likectl/pkg/global"
	"likectl/pkg/ids"
	"likectl/pkg/ingest"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/postgres/source"
	"likectl/pkg/store/profile"
	"likectl/tiers/tier5"
)

// Stores is an [installation.Tier] for the commands that cannot work through a server.
type Stores struct {
	// Config is the configuration as completed from the store, whose tier a migration may have changed.
	Config   config.Config
	Name     string
	Embedded bool
	IDs      ids.Codec

	Types         func() likes.ItemTypes
	WithLog       func(context.Context) (fromlog.Stores, error)
	BindTopic     func(context.Context) (int, error)
	RestoreTarget func(context.Context) (backup.Target, error)
	RecordRules   func(context.Context, ids.Text, profile.Counters, profile.Policy) error
	ClaimFolder   func(context.Context) error
	Close         func(context.Context) error
}

// OpenStores opens the configured tier.
func OpenStores(ctx context.Context, cfg config.Config, o installation.Options) (*Stores, error) {
	t, err := installation.OpenTier(ctx, cfg, o)
	if err != nil {
		return nil, err
	}
	return &Stores{
		Config: t.Config, Name: t.Backend, Embedded: t.Side.Embedded, IDs: t.Codec,
		Types: t.Types, WithLog: t.WithLog, BindTopic: t.BindTopic, RestoreTarget: t.RestoreTarget, RecordRules: t.RecordRules,
		ClaimFolder: t.ClaimFolder, Close: t.Close,
	}, nil
}

// Region is the open stores of one region.
type Region struct {
	*tier5.Stores
	Close func(context.Context) error
}

// OpenRegion opens some stores of the configured region.
func OpenRegion(ctx context.Context, cfg config.Config, stores sides.RegionStores) (*Region, error) {
	t, err := installation.OpenStores(ctx, cfg, stores, nil)
	if err != nil {
		return nil, err
	}
	return &Region{t.Region(), t.Close}, nil
}

// Published is a region with the counts and estimates that it publishes.
type Published struct {
	Region
	IDs      ids.Codec
	Sketches interface {
		Seeded(ctx context.Context, k store.Key, generation int64) (bool, error)
		Estimate(ctx context.Context, k store.Key) (byRegion map[string]int64, merged int64, err error)
	}
	// Global is nil if none is configured.
	Global global.GlobalCounts
}

// OpenPublished opens what the configured region publishes to.
func OpenPublished(ctx context.Context, cfg config.Config) (*Published, error) {
	t, err := installation.OpenPublished(ctx, cfg)
	if err != nil {
		return nil, err
	}
	p := t.Publisher()
	return &Published{Region{p.Own, t.Close}, t.Codec, p.Sketches, p.Global}, nil
}

// Regions has the methods of [allregions.Regions].
type Regions interface {
	Name() string
	Whole(ctx context.Context, name string) (*tier5.Stores, error)
	Join(ctx context.Context, progress func(rows int)) (regionsync.Joined, error)
	Leave(ctx context.Context, name string) error
	Promote(ctx context.Context, name string, lost, execute bool) (regionsync.Promoted, error)
}

// WithRegions is [allregions.With]. The topology is the newest among the reachable regions when they were opened.
//
//go:noinline
func WithRegions(ctx context.Context, cfg config.Config, do func(Regions, tier5.Topology) error) error {
	return allregions.With(ctx, cfg, func(all *allregions.Regions) error { return do(all, all.Topology) })
}

// WAL has the methods of [postgres.WAL].
type WAL interface {
	Read(ctx context.Context) (bytes, flushes int64, err error)
	Close(ctx context.Context) error
}

// OpenWAL is [postgres.OpenWAL].
//
//go:noinline
func OpenWAL(ctx context.Context, dsn string) (WAL, error) { return postgres.OpenWAL(ctx, dsn) }

// Query has the methods of [source.Rows].
type Query interface {
	ingest.Rows
	fmt.Stringer
	io.Closer
	Lag() (lag time.Duration, known bool)
}

// OpenQuery is [source.Open].
//
//go:noinline
func OpenQuery(ctx context.Context, dsn, query string) (Query, error) {
	return source.Open(ctx, dsn, query)
}

// Diagnose runs the checks of `doctor`.
func Diagnose(ctx context.Context, cfg config.Config, instances int) []doctor.Finding {
	cfg = installation.FollowFolder(cfg)
	served, rules := installation.DiagnoseRules(ctx, cfg)
	checked := cfg
	checked.Items.Types = served.Items.Types
	report := doctor.Run(ctx, checked, instances)

	report.Findings = append(report.Findings, rules...)
	report.Findings = append(report.Findings, installation.DiagnoseIDs(ctx, cfg)...)
	report.Findings = append(report.Findings, installation.DiagnoseRestrictions(ctx, cfg)...)
	report.Findings = append(report.Findings, installation.DiagnoseSpools(ctx, cfg)...)
	report.Findings = append(report.Findings, installation.DiagnoseTopics(ctx, cfg)...)
	report.Findings = append(report.Findings, installation.DiagnoseLatestLikers(ctx, served)...)

	if err := installation.RedisConflict(ctx, cfg); err != nil {
		report.Findings = append(report.Findings, doctor.Finding{
			Check: "redis owner", State: doctor.Warn, Found: err.Error(), Means: "reads go to the database; nothing is lost",
			Do: "check redis.addrs and redis.filter_addrs",
		})
	}
	report.Findings = append(report.Findings, diagnoseSubstitutes(served)...)

	// The remaining findings are failures: lost files, and reasons for which the service does not start.
	if err := installation.LostFiles(ctx, cfg); err != nil {
		report.Findings = append(report.Findings, doctor.Finding{
			Check: "files", State: doctor.Fail, Found: err.Error(), Means: "likes may be lost", Do: "copy the folder, and then do as the message says",
		})
	}
	if err := installation.FolderRefusal(cfg); err != nil {
		report.Findings = append(report.Findings, doctor.Finding{
			Check: "store", State: doctor.Fail, Found: err.Error(), Means: "the service does not start", Do: "give doctor the same flags and variables as serve",
		})
	}
	if err := installation.Refusal(ctx, cfg); err != nil {
		return append(report.Findings, doctor.Finding{
			Check: "tier", State: doctor.Fail, Found: err.Error(), Means: "the service does not start",
			Do: "do as the message says; give doctor the same -c, --tier and --embedded as serve",
		})
	}
	return report.Findings
}
