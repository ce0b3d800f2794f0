package users

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/base/progress"
	"likectl/pkg/config"
	"likectl/pkg/jobs/keycollect"
	"likectl/pkg/store/datadir"
)

func newCollectCmd(cfg *config.Config) *cobra.Command {
	var read, total atomic.Int64
	var output cli.Output
	o := keycollect.Options{Read: func(rows int) { read.Add(int64(rows)) }, Expect: total.Store}
	cmd := &cobra.Command{
		Use:   "collect",
		Short: "Delete the text ids of unused items",
		Long: `Delete the text ids of unused items, such as those that anonymous views have invented.

An item is unused if it has no like or other reaction, share, catalog row, block, merge or
imported total, no view within events.retention, and at most --max-views older views.
Those views are deleted too. Configured tallies count as views.

Stop all servers and imports first. On Postgres, a dry run also works while they run.
If the command is interrupted, run it again.`,
		Example: "  likectl key collect --max-views 1 --dry-run -c likectl.yaml",
		Args:    cobra.NoArgs,
	}
	cmd.Flags().Int64Var(&o.MaxViews, "max-views", 0, "also delete items with up to this many views")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "count the unused ids, delete nothing")
	cli.OutputFlag(cmd, &output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if o.MaxViews < 0 {
			return cli.Usagef("--max-views is %d, want 0 or more", o.MaxViews)
		}
		o.Opened = func(store string) { cli.NameStore(cmd.ErrOrStderr(), output, store) }
		bar := progress.Start(cmd.ErrOrStderr(), "rows", func() progress.Sample { return progress.Sample{Done: read.Load(), Total: total.Load()} })
		sum, err := service.CollectIDs(cmd.Context(), *cfg, o)
		bar.Stop()
		verb := "deleted"
		switch {
		case errors.As(err, new(*datadir.LockedError)):
			return cli.Usagef("another process has the data folder %s; nothing was deleted; stop it first", cfg.Data)
		case err != nil:
			return err
		case output == cli.JSON:
			return json.NewEncoder(cmd.OutOrStdout()).Encode(sum)
		case o.DryRun:
			verb = "dry run: would delete"
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s %d of %s, with %s\n", verb, sum.Unused, cli.Count(sum.IDs, "item id"), cli.Count(sum.Views, "view"))
		return err
	}
	return cmd
}
