package tiertools

import (
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
)

// maxSpooled limits the page size, since a page is held in memory.
const maxSpooled = 100_000

// spoolOptions are the parsed flags and arguments.
type spoolOptions struct {
	// Data is the data folder that the spool is in.
	Data   string
	Types  likes.ItemTypes
	Output cli.Output
	// After and Limit select the page.
	After int64
	Limit int
}

// NewSpoolCmd returns the command with its subcommands.
func NewSpoolCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "spool",
		Short: "Inspect writes that were accepted during an outage",
		Long: `Inspect the operations that a server acknowledged with 202 "accepted" while the database
(from tier 3 on, Kafka) was down. They are stored in DATA/spool/spool.db. The server applies
them, oldest first, when the backend is back. These commands are safe while it runs.

An operation that can never be applied, such as a like of an unregistered item, is
marked as rejected. It takes space in the spool until likectl spool discard deletes it.`,
		Args: cobra.NoArgs,
	}
	var cfg config.Config
	cli.UseConfig(cmd, &cfg, nil)
	cmd.PersistentFlags().StringP("config", "c", "", "configuration file, for its data folder and item types")
	cmd.PersistentFlags().String("data", config.Default().Data, "data folder that contains the spool")
	sub := func(use, short, example string, list bool, run func(context.Context, io.Writer, spoolOptions) error) {
		var o spoolOptions
		c := &cobra.Command{
			Use: use, Short: short, Example: example, Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				o.Data = cfg.Data
				o.Types, _ = cfg.ItemTypes() // the configuration has already been validated
				if list && (o.After < 0 || o.Limit < 1 || o.Limit > maxSpooled) {
					return cli.Usagef("--after is %d and --limit %d, want at least 0, and 1 to %d", o.After, o.Limit, maxSpooled)
				}
				return run(cmd.Context(), cmd.OutOrStdout(), o)
			},
		}
		cli.OutputFlag(c, &o.Output)
		if list {
			c.Flags().Int64Var(&o.After, "after", 0, "start after this id")
			c.Flags().IntVar(&o.Limit, "limit", 100, "maximum number of entries to list")
		}
		cmd.AddCommand(c)
	}
	sub("status", "Print the number and age of waiting and rejected operations",
		"  likectl spool status --data likectl-data\n  likectl spool status -c configs/tier1.yaml -o json", false, showSpool)
	sub("list", "List waiting operations, oldest first",
		"  likectl spool list --limit 20", true, listSpooled)
	sub("rejected", "List rejected operations, with the reason",
		"  likectl spool rejected -o json", true, listRejected)
	cmd.AddCommand(newDiscardCmd())
	return cmd
}

// showSpool prints the spool's state.
func showSpool(ctx context.Context, w io.Writer, o spoolOptions) error {
	return withSpoolView(ctx, o, func(v *spool.View) error {
		st, err := v.Status(ctx)
		if err != nil {
			return err
		}
		return printSpool(w, o, st)
	})
}

// listSpooled prints a page of waiting operations.
func listSpooled(ctx context.Context, w io.Writer, o spoolOptions) error {
	return withSpoolView(ctx, o, func(v *spool.View) error {
		all, err := v.Entries(ctx, o.After, o.Limit)
		if err != nil {
			return err
		}
		rows := make([]spoolRow, len(all))
		for i, e := range all {
			rows[i] = newSpoolRow(e, o.Types)
		}
		return printSpoolRows(w, o, rows, false)
	})
}

// listRejected prints a page of rejected operations.
func listRejected(ctx context.Context, w io.Writer, o spoolOptions) error {
	return withSpoolView(ctx, o, func(v *spool.View) error {
		all, err := v.Rejected(ctx, o.After, o.Limit)
		if err != nil {
			return err
		}
		rows := make([]spoolRow, len(all))
		for i, r := range all {
			rows[i] = newSpoolRow(r.Entry, o.Types)
			rows[i].RejectedAt, rows[i].Reason = spoolTime(r.RejectedAt), r.Reason
		}
		return printSpoolRows(w, o, rows, true)
	})
}

// withSpoolView opens the spool read-only, calls fn, and closes the spool.
func withSpoolView(ctx context.Context, o spoolOptions, fn func(*spool.View) error) (err error) {
	v, err := spool.OpenView(ctx, spool.PathIn(o.Data))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, v.Close()) }()
	return fn(v)
}
