package tiertools

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
)

// slotsOptions holds the parsed command line.
type slotsOptions struct {
	Config config.Config
	Output cli.Output
	// Slots holds the slots to move. To is the number or address of the target database.
	Slots shard.Set
	To    string
	// Fast skips counting rows.
	Fast bool
	// DryRun only prints what would be done. Abort cancels the move in progress.
	DryRun, Abort bool
	// Undo moves items and text ids back to the first database.
	Undo bool
	// MaxFrozen is the largest number of edges for which a move verifies the edges like the counters.
	MaxFrozen int64
}

// moverOpener is a function that opens the databases, and also the Kafka log if log is true. It returns a Mover, the names
// of the databases, and a function that closes everything.
type moverOpener func(ctx context.Context, cfg config.Config, log bool) (*slots.Mover, []string, func(context.Context) error, error)

// slotNaming makes open say which databases the command is about to change, and makes the mover print its warnings.
func slotNaming(cmd *cobra.Command, output cli.Output, open moverOpener) moverOpener {
	return func(ctx context.Context, cfg config.Config, log bool) (*slots.Mover, []string, func(context.Context) error, error) {
		m, names, closeAll, err := open(ctx, cfg, log)
		if err == nil {
			cli.NameStore(cmd.ErrOrStderr(), output, strings.Join(names, ", "))
			m.Warn = func(err error) { cmd.PrintErrln("warning:", err) }
		}
		return m, names, closeAll, err
	}
}

// NewSlotsCmd returns the command with its subcommands.
func NewSlotsCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "slots",
		Short: "Show and move the slots that assign items to databases, from tier 3 on",
		Long: `Every item belongs to one of 256 slots, and every slot to one database of
postgres.clusters. These commands show that map and move slots while the service runs.

The databases store the map; the slots in the configuration apply only to the first start.
Databases are numbered from 0 in the order of postgres.clusters. Never reorder that list;
append new databases at the end.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.PersistentFlags().StringP("config", "c", "", "configuration file, for the databases and the log")
	cmd.PersistentFlags().String("region", "", "at tier 5: the region to work in")
	cmd.AddCommand(newSlotsListCmd(service.OpenSlots), newMoveCmd(service.OpenSlots), newSpreadCmd(service.OpenSlots), newCleanCmd(service.OpenSlots))
	return cmd
}

func newSlotsListCmd(open moverOpener) *cobra.Command {
	var o slotsOptions
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List each database's slots and their size",
		Long: `List each database's slots, with their counters, likes and approximate size including
indexes, and any move in progress. Counting scans the counters table, at about 2 s per
million rows. Nothing is changed.`,
		Example: "  likectl slots list -c configs/tier3.yaml\n  likectl slots list -c configs/tier3.yaml --fast -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			return listSlots(cmd.Context(), cmd.OutOrStdout(), open, o)
		},
	}
	cmd.Flags().BoolVar(&o.Fast, "fast", false, "skip counting")
	cli.OutputFlag(cmd, &o.Output)
	cli.UseConfig(cmd, &o.Config, nil)
	return cmd
}

func newMoveCmd(open moverOpener) *cobra.Command {
	var o slotsOptions
	var slotList string
	cmd := &cobra.Command{
		Use:   "move",
		Short: "Move slots to another database while the service runs",
		Long: `Move slots to another database while the service runs. The command copies their rows,
applies the log to the copy, verifies it, and switches the map. During the final step,
counts in the affected partitions pause for some seconds; likes are accepted throughout.
Nothing changes before the switch. To go back afterwards, run another move.

If the command is interrupted, run it again to resume, or cancel with --abort. Imports and
user merges are refused during a move. The old copy stays until likectl slots clean
removes it.

The exit code is 4 if the copy differs from the original. The slots then stay where they were.`,
		Example: `  likectl slots move -c configs/tier3.yaml --slots 64-127 --to 2 --dry-run
  likectl slots move -c configs/tier3.yaml --slots 64-127 --to 2
  likectl slots move -c configs/tier4.yaml --slots 1-255/2 --to 1
  likectl slots move -c configs/tier3.yaml --abort`,
		Args: cobra.NoArgs,
	}
	flags := cmd.Flags()
	flags.StringVar(&slotList, "slots", "", "slots to move, such as 0-63, 0-9,20, or 1-255/2 for every second one; those already in the target are skipped")
	flags.StringVar(&o.To, "to", "", "target database: its number, or HOST:PORT/NAME as listed")
	flags.BoolVar(&o.DryRun, "dry-run", false, "show what would be moved and its size, change nothing")
	flags.BoolVar(&o.Abort, "abort", false, "cancel the move in progress; its slots stay where they are")
	flags.Int64Var(&o.MaxFrozen, "max-frozen", 1_000_000, "verify the edges like the counters, unless the two databases have more edges than this")
	cli.OutputFlag(cmd, &o.Output)
	cli.UseConfig(cmd, &o.Config, nil)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		switch {
		case o.Abort && (slotList != "" || o.To != ""):
			return cli.Usagef("--abort cancels the whole move in progress: leave out --slots and --to")
		case o.Abort && o.DryRun:
			return cli.Usagef("--abort has no dry run, and nothing was changed; `likectl slots list` shows the move that it would cancel")
		case o.Abort:
		case slotList == "" || o.To == "":
			return cli.Usagef("say what to move with --slots, and to which database with --to; likectl slots list shows both")
		case o.MaxFrozen < 0:
			return cli.Usagef("--max-frozen is %d, want 0 or more", o.MaxFrozen)
		default:
			if o.Slots, err = shard.ParseSet(slotList); err != nil {
				return cli.Usagef("--slots: %w", err)
			}
		}
		return moveSlots(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), slotNaming(cmd, o.Output, open), o)
	}
	return cmd
}

func newCleanCmd(open moverOpener) *cobra.Command {
	var o slotsOptions
	cmd := &cobra.Command{
		Use:   "clean",
		Short: "Delete the rows that moves have left behind",
		Long: `Delete the rows of slots that a database no longer owns, left by a finished or cancelled
move. It scans all tables of each database, at some microseconds per row, and can be
interrupted and repeated. It refuses to run just after a move, because instances may not
have the new map yet.`,
		Example: "  likectl slots clean -c configs/tier3.yaml --dry-run\n  likectl slots clean -c configs/tier3.yaml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			return cleanSlots(cmd.Context(), cmd.OutOrStdout(), slotNaming(cmd, o.Output, open), o)
		},
	}
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "show which slots would be cleaned, delete nothing")
	cli.OutputFlag(cmd, &o.Output)
	cli.UseConfig(cmd, &o.Config, nil)
	return cmd
}

// slotsTarget returns the index of the database that --to selects, either by number or by address.
func slotsTarget(name string, names []string) (int, error) {
	if n, err := strconv.Atoi(name); err == nil {
		if n < 0 || n >= len(names) {
			return 0, cli.Usagef("--to %d: there are %d databases, numbered from 0", n, len(names))
		}
		return n, nil
	}
	for i, known := range names {
		if known == name || strings.TrimPrefix(known, "postgres ") == name {
			return i, nil
		}
	}
	return 0, cli.Usagef("--to %s: want a number from 0 to %d, or one of %s", name, len(names)-1, strings.Join(names, ", "))
}

// withMover opens the databases, calls fn, and closes them.
func withMover(ctx context.Context, open moverOpener, o slotsOptions, log bool, fn func(m *slots.Mover, names []string) error) (err error) {
	m, names, closeAll, err := open(ctx, o.Config, log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeAll(context.WithoutCancel(ctx))) }()
	m.MaxFrozen = o.MaxFrozen
	return withExitCode(fn(m, names))
}

// withExitCode sets the exit code of err: 2 for an invalid request, and 4 if the copy differs from the source.
func withExitCode(err error) error {
	var differs *slots.DifferenceError
	switch {
	case errors.As(err, &differs):
		return cli.WithCode(cli.Difference, err)
	case errors.Is(err, likes.ErrInvalid):
		return cli.WithCode(cli.Usage, err)
	default:
		return err
	}
}

// cleanSlots deletes the rows that moves have left in their source databases.
func cleanSlots(ctx context.Context, w io.Writer, open moverOpener, o slotsOptions) error {
	return withMover(ctx, open, o, false, func(m *slots.Mover, names []string) error {
		all, err := m.Clean(ctx, o.DryRun)
		return errors.Join(err, printCleaned(w, o, names, all))
	})
}
