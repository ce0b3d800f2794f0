package server

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// stoppedRegions returns the configuration of a stopped tier 5 in which only the spool of the
// second region has a reaction of the user ann, and that user's key.
func stoppedRegions(t *testing.T) (config.Config, likes.UserID) {
	t.Helper()
	ctx := t.Context()
	cfg, err := config.Load("", map[string]any{
		"tier": 5, "embedded": true, "data": t.TempDir(), "listen": "127.0.0.1:0", "admin_listen": "127.0.0.1:0",
		"kafka.partitions": 4, "kafka.stripes": 2, "ids.users": "text",
	})
	require.NoError(t, err)
	cfg.Regions, cfg.Counters = cfg.Regions[:2], config.Counters{"heart": {ID: 10, Kind: "set"}}
	all, err := Open(ctx, cfg, service.Quiet(), false)
	require.NoError(t, err)
	ann, err := service.Key[likes.UserID](ctx, all.regions()[1].assembly().Codec, ids.Users, ids.Create, "ann@example.com")
	require.NoError(t, err)
	ended, end := context.WithCancel(ctx)
	end()
	require.NoError(t, all.Serve(ended))

	s, err := spool.Open(ctx, spool.PathIn(cfg.In(cfg.Regions[1]).Data), spool.Config{MaxEntries: 10, MaxBytes: 1 << 20, Log: service.Quiet()})
	require.NoError(t, err)
	edge := likes.Edge{Counter: cfg.Counters["heart"].Stored(), Item: likes.Item{Type: 1, ID: 1}, User: ann}
	require.NoError(t, s.Append(ctx, []likes.Mutation{{Op: likes.Set, Edge: edge, Fixed: likes.ClockAt(time.Now(), 1)}}))
	require.NoError(t, s.Close(ctx))
	return cfg, ann
}

// byFolder is the configuration of a command that is given only --data.
func byFolder(data string) config.Config {
	cfg := config.Default()
	cfg.Data = data
	return cfg
}

func eraseUser(t *testing.T, s store.Eraser, user likes.UserID) erase.Summary {
	t.Helper()
	work, err := erase.New(s, erase.Config{Users: []likes.UserID{user}, PerSecond: erase.MaxPerSecond}, func(likes.UserID, store.Erasure) error { return nil })
	require.NoError(t, err)
	sum, err := work.Run(t.Context())
	require.NoError(t, err)
	return sum
}

// requireGone checks the second region's files for the user ann.
func requireGone(t *testing.T, cfg config.Config, ann likes.UserID) {
	t.Helper()
	other := cfg.In(cfg.Regions[1])
	r, err := service.OpenStores(t.Context(), other, planner.Databases, nil)
	require.NoError(t, err)
	require.NoError(t, tables.WalkEdges(t.Context(), r.Databases.Region().Registers, nil, 100, func(rs []store.SlotEdge, _ []byte) error {
		require.False(t, slices.ContainsFunc(rs, func(e store.SlotEdge) bool { return e.User == ann }))
		return nil
	}))
	require.NoError(t, r.Close(t.Context()))
	file, err := os.ReadFile(datadir.DatabaseIn(other.Data))
	require.NoError(t, err)
	require.False(t, bytes.Contains(file, []byte("ann@example.com")))
}

// dropProfile makes the home region's store look like one of an earlier release.
func dropProfile(t *testing.T, cfg config.Config) {
	t.Helper()
	r, err := service.OpenStores(t.Context(), cfg, planner.Databases, nil)
	require.NoError(t, err)
	require.NoError(t, r.Databases.Region().Databases[0].Tables().SetNote(t.Context(), "profile", ""))
	require.NoError(t, r.Databases.Region().Tables().SetNote(t.Context(), tier5.TopologyNote, ""))
	require.NoError(t, r.Close(t.Context()))
}

func TestACommandOnStoppedRegionsReachesAllOfThem(t *testing.T) {
	for _, recorded := range []bool{true, false} {
		cfg, ann := stoppedRegions(t)
		if !recorded {
			dropProfile(t, cfg)
		}
		lower := cfg
		lower.Tier, lower.Region, lower.Regions = 4, "", nil
		_, err := Open(t.Context(), lower, service.Quiet(), false)
		require.ErrorContains(t, err, "one region of tier 5")
		if fewer := cfg; !recorded { // a recorded topology names the missing region
			fewer.Regions = cfg.Regions[:1]
			_, err = service.Assemble(t.Context(), fewer, service.Options{})
			require.Equal(t, cli.Usage, cli.CodeOf(err))
		}

		home, err := service.Assemble(t.Context(), byFolder(cfg.Data), service.Options{})
		require.NoError(t, err)
		has, err := home.Tier.Erasures.Remains(t.Context(), ann)
		require.NoError(t, err)
		require.EqualValues(t, 1, has.Edges, "the other region had acknowledged it")
		eraseUser(t, home.Tier.Erasures, ann)
		require.NoError(t, home.Close(t.Context()))
		requireGone(t, cfg, ann)
	}
}

func TestOwnersFixTheKindOfUserIDs(t *testing.T) {
	cfg := byFolder(t.TempDir())
	assembly, err := service.Assemble(t.Context(), cfg, service.Options{Create: true, Register: true})
	require.NoError(t, err)
	items := []tables.Row{{N: [9]int64{1, 1, 0}}, {N: [9]int64{1, 2, 7}}} // only the second has an owner
	require.NoError(t, assembly.Databases.Tables()[0].Write(t.Context(), tables.Batch{Table: tables.Items, Put: items}))
	require.NoError(t, assembly.Close(t.Context()))

	cfg.IDs.Users = "text"
	_, err = service.Assemble(t.Context(), cfg, service.Options{Create: false, Register: true})
	require.ErrorContains(t, err, "the store has integer ids for users")
}

func TestARegionMakesUpForErasuresThatMissedIt(t *testing.T) {
	const idle = likes.UserID(7) // has no edges
	ctx := t.Context()
	cfg, ann := stoppedRegions(t)
	home, err := service.Assemble(ctx, cfg, service.Options{})
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		counts, err := home.Regions.Embedded()[1].Stores.Region(cfg).Counts(ctx, []store.Key{{Counter: cfg.Counters["heart"].Stored(), Item: likes.Item{Type: 1, ID: 1}}})
		return err == nil && counts[0].N == 1
	}, time.Minute, 20*time.Millisecond)
	// An earlier release let a command that knew only the home region erase.
	alone := cfg
	alone.Regions = cfg.Regions[:1]
	closeWith := func(revision int64, regions config.Config) {
		require.NoError(t, home.Close(ctx))
		r, err := service.OpenStores(ctx, cfg, planner.Databases, nil)
		require.NoError(t, err)
		_, err = r.Databases.Region().Adopt(ctx, tier5.Topology{Revision: revision, Home: cfg.Home(), Regions: regions.RegionNames()})
		require.NoError(t, errors.Join(err, r.Close(ctx)))
	}
	closeWith(1, alone)
	home, err = service.Assemble(ctx, alone, service.Options{})
	require.NoError(t, err)
	eraseUser(t, home.Tier.Erasures, ann)
	eraseUser(t, home.Tier.Erasures, idle)
	closeWith(2, cfg)

	home, err = service.Assemble(ctx, cfg, service.Options{KeepBacklog: true}) // the other region is not running
	require.NoError(t, err)
	receipts, err := home.Receipts(cfg)
	require.NoError(t, err)
	_, err = receipts.Receipt(ctx, ann)
	require.ErrorIs(t, err, likes.ErrNotYet)
	require.NoError(t, home.Close(ctx))

	home, err = service.Assemble(ctx, cfg, service.Options{})
	require.NoError(t, err)
	eraseUser(t, home.Tier.Erasures, ann)
	eraseUser(t, home.Tier.Erasures, idle)
	require.NoError(t, home.Close(ctx))
	requireGone(t, cfg, ann)
}

func TestAnErasureCoversTheCountersOfOtherProcesses(t *testing.T) {
	ctx, assembly := t.Context(), serveText(t, "4", nil)[0].assembly()
	edge := likes.Edge{Counter: likes.ConfiguredCounter(61, false), Item: likes.Item{Type: 1, ID: 1}, User: 1}
	added := []tables.Row{{N: [9]int64{int64(edge.Counter)}, Bytes: "newer"}}
	require.NoError(t, assembly.Databases.Tables()[0].Write(ctx, tables.Batch{Table: tables.CounterTypes, Put: added}))
	require.NoError(t, assembly.Tier.Service.Apply(ctx, []likes.Mutation{{Op: likes.Set, Edge: edge, Fixed: likes.ClockAt(time.Now(), 1)}})[0].Err)
	require.NoError(t, assembly.Barrier(ctx))

	has, err := assembly.Tier.Erasures.Remains(ctx, edge.User)
	require.NoError(t, err)
	require.EqualValues(t, 1, has.Edges)
	require.EqualValues(t, 1, eraseUser(t, assembly.Tier.Erasures, edge.User).Removed.Edges)
}
