package tiertools

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// NewHotCmd returns the command with its subcommands.
func NewHotCmd() *cobra.Command {
	var output cli.Output
	cmd := &cobra.Command{
		Use:   "hot",
		Short: "List the counters that are sharded because they are hot (tier 4 and up)",
		Long: `List the counters that are spread over several rows and Redis keys because they are
written very often. Aggregators promote and fold them by themselves (the keys under hot);
promote and fold do it by hand. A count is exact either way.`,
		Example: `  likectl hot -c configs/tier4.yaml
  likectl hot promote post:123 --admin http://127.0.0.1:9090
  likectl hot fold post:123 -c configs/tier4.yaml`,
		Args: cobra.NoArgs,
	}

	var at service.Target
	cli.UseTarget(cmd, &at)
	cli.OutputFlag(cmd, &output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withShards(cmd.Context(), &at, func(svc *service.Service) error {
			return listHot(cmd.Context(), cmd.OutOrStdout(), svc, output)
		})
	}

	listCmd := &cobra.Command{
		Use: "list", Short: "List the sharded counters, as likectl hot does", Example: "  likectl hot list -c configs/tier4.yaml",
		Args: cobra.NoArgs, RunE: cmd.RunE,
	}
	cli.OutputFlag(listCmd, &output)
	cmd.AddCommand(listCmd)

	for _, sub := range []struct {
		use, short string
		sharded    bool
		mode       ids.Mode
	}{
		{"promote TYPE:ID", "Shard a counter ahead of expected traffic; it is folded when idle for hot.fold_after", true, ids.Create},
		{"fold TYPE:ID", "Join a counter's shards now; it is promoted again if it is still hot", false, ids.Fresh},
	} {
		c := &cobra.Command{Use: sub.use, Short: sub.short, Args: cobra.ExactArgs(1)}
		c.Example = "  likectl hot " + c.Name() + " post:123 -c configs/tier4.yaml"
		counter := c.Flags().String("counter", likes.Likes.String(), "likes, saves or a set from counter_types")
		c.RunE = func(c *cobra.Command, args []string) error {
			return withShards(c.Context(), &at, func(svc *service.Service) (err error) {
				cli.NameStore(c.ErrOrStderr(), output, svc.Name)

				var k store.Key
				if k.Counter, err = svc.Types.Counters.ParseSet(*counter); err != nil {
					return cli.WithCode(cli.Usage, err)
				}
				if k.Item, err = svc.Item(c.Context(), sub.mode, args[0]); err != nil {
					return err
				}

				changed, err := svc.Shards.Reshard(c.Context(), k, sub.sharded)
				if err == nil {
					_, err = fmt.Fprintf(c.OutOrStdout(), "%s of %s: %s\n", svc.Types.Counters.Name(k.Counter), args[0], hotOutcome(sub.sharded, changed))
				}
				return err
			})
		}
		cmd.AddCommand(c)
	}
	return cmd
}

// withShards opens the service and calls do. It refuses a tier that does not shard counters.
func withShards(ctx context.Context, at *service.Target, do func(*service.Service) error) error {
	return at.With(ctx, service.Options{}, func(svc *service.Service) error {
		if svc.Shards == nil {
			return cli.Usagef("tiers 1 to 3 keep every counter in one row; give the configuration of a tier 4 service with -c, or a running server with --admin URL")
		}
		return do(svc)
	})
}

func hotOutcome(sharded, changed bool) string {
	switch {
	case sharded && changed:
		return "promoted to shards"
	case sharded:
		return "already sharded"
	case changed:
		return "folded into one row"
	default:
		return "not sharded, nothing to fold"
	}
}

type hotRow struct {
	Counter   string    `json:"counter"`
	ItemType  string    `json:"item_type"`
	ItemID    string    `json:"item_id"`
	Count     int64     `json:"count"`
	Shards    int       `json:"shards"`
	Cause     string    `json:"cause"`
	PerSecond int64     `json:"per_second"`
	BusyAt    time.Time `json:"last_busy_at"`
}

// listHot prints the sharded counters, the busiest first.
func listHot(ctx context.Context, w io.Writer, svc *service.Service, output cli.Output) error {
	all, err := svc.Shards.Sharded(ctx)
	if err != nil {
		return err
	}
	slices.SortStableFunc(all, func(a, b store.Shape) int { return cmp.Compare(b.Rate, a.Rate) })

	rows := make([]hotRow, 0, len(all))
	table := make([][]string, 0, 1+len(all))
	table = append(table, []string{"ITEM", "COUNTER", "COUNT", "SHARDS", "CAUSE", "WRITES/S", "LAST BUSY"})
	for _, s := range all {
		r := hotRow{svc.Types.Counters.Name(s.Counter), svc.Types.Name(s.Item.Type), adminapi.ItemName(ctx, svc.IDs, s.Item.ID), s.N, s.Shards, s.Cause, s.Rate, s.BusyAt.UTC()}
		rows = append(rows, r)
		table = append(table, []string{
			r.ItemType + ":" + r.ItemID, r.Counter, fmt.Sprint(r.Count), fmt.Sprint(r.Shards), r.Cause, fmt.Sprint(r.PerSecond), r.BusyAt.Format(time.RFC3339),
		})
	}

	switch {
	case output == cli.JSON:
		return json.NewEncoder(w).Encode(rows)
	case len(rows) == 0:
		_, err = fmt.Fprintln(w, "no counter is sharded")
		return err
	default:
		return cli.PrintTable(w, table)
	}
}
