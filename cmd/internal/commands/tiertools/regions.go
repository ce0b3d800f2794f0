package tiertools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/cmd/internal/service/allregions"
	"likectl/migrate/planner"
	"likectl/migrate/regionsync"
	"likectl/pkg/base/progress"
	"likectl/pkg/config"
	"likectl/tiers/tier5"
)

// NewRegionsCmd returns the command with its subcommands.
func NewRegionsCmd() *cobra.Command {
	var output cli.Output
	cmd := &cobra.Command{
		Use:   "regions",
		Short: "Show lag and divergence; add, remove, promote and repair regions (tier 5)",
		Long: `Show, for each pair of regions, how long a probe takes through the mirror, and how many
counters of a sample differ although no like for them is arriving.

The exit code is 1 if a flow does not work or a region is out of reach, 4 if counts have diverged.`,
		Example: `  likectl regions -c configs/tier5.yaml
  likectl regions mirror-config -c configs/tier5.yaml --from us-west --to eu-west > mm2.properties
  likectl regions join -c configs/tier5.yaml --region eu-west
  likectl regions promote eu-west -c configs/tier5.yaml
  likectl regions verify -c configs/tier5.yaml --repair`,
		Args: cobra.NoArgs,
	}
	cfg := new(config.Config)
	cli.AddStoreFlags(cmd)
	cli.UseConfig(cmd, cfg, nil)
	cli.OutputFlag(cmd, &output)
	timeout := cmd.Flags().Duration("timeout", 20*time.Second, "how long to wait for probes, and for a region's databases")
	sample := cmd.Flags().Int("sample", 1000, "counters to compare for each pair, 1 to 100000")
	cmd.RunE = requireRealRegions(cfg, func(cmd *cobra.Command, _ []string) error {
		if *timeout <= 0 || *sample < 1 || *sample > 100_000 {
			return cli.Usagef("want --timeout above 0 and --sample from 1 to 100000")
		}
		return printRegions(cmd.OutOrStdout(), output, readRegions(cmd.Context(), *cfg, *timeout, *sample))
	})
	cmd.AddCommand(mirrorConfigCmd(cfg), joinCmd(cfg), leaveCmd(cfg), promoteCmd(cfg), verifyCmd(cfg), seedCmd(cfg))
	return cmd
}

// requireRealRegions wraps a command so that it fails if the regions are embedded or none are configured.
func requireRealRegions(cfg *config.Config, do func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case cfg.Embedded, len(cfg.Regions) == 0 && allregions.HasEmbeddedRegions(*cfg):
			return cli.Usagef("embedded regions join and are mirrored inside `likectl serve`; each one's admin listener shows lag and divergence under /metrics")
		case len(cfg.Regions) == 0:
			return allregions.ErrNoRegions
		default:
			return do(cmd, args)
		}
	}
}

// withRegions is [allregions.With], but first says which stores the command works on. The topology is the newest among the
// reachable regions when they were opened.
func withRegions(cmd *cobra.Command, cfg config.Config, output cli.Output, do func(*allregions.Regions, tier5.Topology) error) error {
	return allregions.With(cmd.Context(), cfg, func(all *allregions.Regions) error {
		cli.NameStore(cmd.ErrOrStderr(), output, all.Name())
		return do(all, all.Topology)
	})
}

// startProgress starts a progress display on w. Calling add advances the display, and calling stop ends it.
func startProgress(w io.Writer, unit string) (add func(int), stop func()) {
	var done atomic.Int64
	r := progress.Start(w, unit, func() progress.Sample { return progress.Sample{Done: done.Load()} })
	return func(n int) { done.Add(int64(n)) }, r.Stop
}

func joinCmd(cfg *config.Config) *cobra.Command {
	var output cli.Output
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Fill a new or lost region from the home region, which keeps serving",
		Long: `Fill an empty region with the home region's likes, views, shares, items, blocks, follows and
erasures, and create its topics. Every region but the first must join before it can serve.
Start its servers and MirrorMakers within kafka.retention after the command ends.

It needs the region's schema (likectl schema up), and the secret of the other regions in the
data folder. If it is interrupted, run it again to resume. likectl migrate does this and the
other steps of adding a region.`,
		Example: `  likectl schema up -c configs/tier5.yaml --region eu-west
  likectl regions join -c configs/tier5.yaml --region eu-west`,
		Args: cobra.NoArgs,
	}
	cli.OutputFlag(cmd, &output)
	cmd.RunE = requireRealRegions(cfg, func(cmd *cobra.Command, _ []string) error {
		var j regionsync.Joined
		err := withRegions(cmd, *cfg, output, func(all *allregions.Regions, _ tier5.Topology) (err error) {
			add, stop := startProgress(cmd.ErrOrStderr(), "rows")
			defer stop()
			j, err = all.Join(cmd.Context(), add)
			return err
		})
		if err != nil {
			return err
		}
		if output == cli.JSON {
			return json.NewEncoder(cmd.OutOrStdout()).Encode(j)
		}
		if j.Already {
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s has already joined; nothing was copied\n", cfg.Region)
			return err
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s has joined; copied: edges %d, tallies %d, catalog rows %d, erasures %d\n"+
			"start MirrorMaker and this region's servers, and send it traffic when `likectl regions` exits with 0\n", cfg.Region, j.Edges, j.Tallies, j.Catalog, j.Erasures)
		return err
	})
	return cmd
}

func leaveCmd(cfg *config.Config) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "leave NAME",
		Short: "Remove a region that is lost for good",
		Long: `Remove a region from the service, so that erasures no longer wait for it. Remove it from the
configuration first. Nothing is copied from it or deleted, and it cannot come back with its data.

To remove a region that still runs, use likectl migrate, which first copies its last likes.`,
		Example: "  likectl regions leave ap-south -c configs/tier5.yaml",
		Args:    cobra.ExactArgs(1),
	}
	cmd.RunE = requireRealRegions(cfg, func(cmd *cobra.Command, args []string) error {
		if slices.Contains(cfg.RegionNames(), args[0]) {
			return cli.Usagef("%s is still in regions; remove it from the configuration first; nothing was changed", args[0])
		}
		return withRegions(cmd, *cfg, cli.Table, func(all *allregions.Regions, known tier5.Topology) error {
			err := all.Leave(cmd.Context(), args[0])
			if err == nil {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s records no changes for %s\n", known.Home, args[0])
			}
			return err
		})
	})
	return cmd
}

func seedCmd(cfg *config.Config) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "seed",
		Short: "Append every like and save of a region to its log again, for a new Flink job",
		Long: `Append a record for every edge of a region to its own log. A Flink job that starts without
state counts only what the log has, and the log forgets after kafka.retention.

It changes no count, is not mirrored, and is safe under traffic.`,
		Example: "  likectl regions seed -c configs/tier5.yaml --region us-west",
		Args:    cobra.NoArgs,
	}
	cmd.RunE = requireRealRegions(cfg, func(cmd *cobra.Command, _ []string) error {
		if cfg.Region == "" {
			return cli.Usagef("name the region with --region, one of %v", cfg.RegionNames())
		}
		own, err := service.OpenStores(cmd.Context(), *cfg, planner.WithLog, nil)
		if err != nil {
			return err
		}
		region := own.Databases.Region()
		cli.NameStore(cmd.ErrOrStderr(), cli.Table, fmt.Sprintf("%v, %v", region.Log, region.Databases[0]))
		add, stop := startProgress(cmd.ErrOrStderr(), "edges")
		var edges int64
		err = regionsync.Seed(cmd.Context(), region, func(n int) { edges += int64(n); add(n) })
		if stop(); err == nil {
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "appended %s to the log of %s\n", cli.Count(edges, "edge"), cfg.Region)
		}
		return errors.Join(err, own.Close(context.WithoutCancel(cmd.Context())))
	})
	return cmd
}
