package tiertools

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service/allregions"
	"likectl/migrate/regionsync"
	"likectl/pkg/config"
	"likectl/tiers/tier5"
)

func verifyCmd(cfg *config.Config) *cobra.Command {
	var output cli.Output
	var v regionsync.Verification
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Compare all data between all regions, and copy what one lacks",
		Long: `Compare the likes, views, shares, erasures, items, blocks and follows of all regions. It is safe
under traffic. If it is interrupted, run it again within 12 hours to resume.

Run it with --repair after a region was lost, or a mirror was down for longer than
kafka.retention. A repair never undoes a newer like or unlike. It cannot restore views and shares
that are older than events.retention.

The exit code is 4 if differences remain.`,
		Example: `  likectl regions verify -c configs/tier5.yaml
  likectl regions verify -c configs/tier5.yaml --repair`,
		Args: cobra.NoArgs,
	}
	cli.OutputFlag(cmd, &output)
	cmd.Flags().BoolVar(&v.Repair, "repair", false, "copy the missing rows")
	cmd.Flags().BoolVar(&v.Restart, "restart", false, "start from the beginning instead of resuming an interrupted run")
	cmd.Flags().DurationVar(&v.Grace, "grace", 5*time.Second, "how long a row may take to arrive before it counts as missing")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if v.Grace < 0 {
			return cli.Usagef("--grace is %v, want 0s or more", v.Grace)
		}
		return withRegions(cmd, *cfg, output, func(all *allregions.Regions, known tier5.Topology) (err error) {
			v.Regions = make([]*tier5.Stores, len(known.Regions))
			for i, name := range known.Regions {
				if v.Regions[i], err = all.Whole(cmd.Context(), name); err != nil {
					return fmt.Errorf("%w; nothing was compared or changed", err)
				}
			}
			add, stop := startProgress(cmd.ErrOrStderr(), "rows")
			v.Progress, v.EventRetention = add, cfg.Events.Retention
			found, err := v.Run(cmd.Context())
			if stop(); err != nil {
				return err
			}
			return printComparisons(cmd.OutOrStdout(), output, found, v.Repair)
		})
	}
	return cmd
}

func printComparisons(w io.Writer, output cli.Output, all []regionsync.Comparison, repaired bool) (err error) {
	table := append(make([][]string, 0, 1+len(all)), []string{"FROM", "TO", "EDGES", "MISSING", "ERASURES", "CATALOG", "EVENTS", "LOW TOTALS"})
	if repaired {
		table[0][3] = "REPAIRED"
	}
	var missing, low int64
	for _, c := range all {
		table = append(table, strings.Fields(fmt.Sprintln(c.From, c.To, c.Edges, c.Missing, c.Erasures, c.Catalog, c.Events, c.Tallies)))
		missing, low = missing+c.Missing+c.Erasures+c.Catalog+c.Events, low+c.Tallies
	}
	if output == cli.JSON {
		err = json.NewEncoder(w).Encode(append([]regionsync.Comparison{}, all...))
	} else {
		err = cli.PrintTable(w, table)
	}
	switch {
	case err != nil:
		return err
	case missing > 0 && !repaired:
		return cli.WithCode(cli.Difference, fmt.Errorf("the regions differ in %s; if `likectl regions` shows that all flows work, run this again with --repair", cli.Count(missing, "row")))
	case low > 0:
		return cli.WithCode(cli.Difference, fmt.Errorf("views or shares are too low in %s; unless a mirror is behind, their events have expired, "+
			"and only replacing the region makes them equal", cli.Count(low, "total")))
	default:
		return nil
	}
}
