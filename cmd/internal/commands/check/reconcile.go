package check

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
)

// reconcileOptions are the parsed flags and arguments.
type reconcileOptions struct {
	// Items lists the items to check, as TYPE:ID. If it is empty, all counters are checked.
	Items   []string
	Counter string
	DryRun  bool
	// PerSecond bounds how many counters are compared in a second.
	PerSecond int
	// Start says whether --all goes on where an earlier run stopped.
	Start  reconcile.Start
	Output cli.Output
	service.Target
	// FromLog compares edges, events and counters with the log, using the options in Log.
	FromLog bool
	Log     logOptions
}

// NewReconcileCmd returns the command.
func NewReconcileCmd() *cobra.Command { return newReconcileCmd(runReconcile) }

func newReconcileCmd(run func(ctx context.Context, out, errOut io.Writer, o reconcileOptions) error) *cobra.Command {
	var o reconcileOptions
	var all, resume, restart bool
	cmd := &cobra.Command{
		Use:   "reconcile {--dry-run | --all | --item TYPE:ID | --since TIME | --from-log}",
		Short: "Check counters against their likes or the log, and repair differences",
		Long: `Recount likes, saves and reactions, list the counters that differ, and repair them. This is safe
under traffic: a repair adds the difference seen in one snapshot, so concurrent likes
are neither lost nor counted twice.

  --dry-run       check all counters, repair nothing
  --all           check all counters, repair those that differ
  --item TYPE:ID  only this item; repeatable
  --since TIME    from tier 3 on, only what the log names since then; see --from-log

--all saves its position in the store. Run it again within a day to resume; --restart
starts over. After a database has restarted or was restored, it resumes only with --resume.

CAUSE is missing (the counter has no row), excess (it is too high) or deficit (it is
too low). A difference means that something else wrote to the tables, or that a database
lost data. A long list ends with the ten largest. With --admin, the report also gives
the time of that server's last clean run.

If a user has several counters of an exclusive group on an item, the latest stays.

From tier 2 on, counts are served from a cache. Only --item with --admin checks the
cache too, and evicts wrong entries. The report says when the cache was not checked.

From tier 3 on, --from-log compares the databases with the log. Every applied record
must be stored, unless something newer is, and the counters of its item must be
correct. Missing records are applied again; with --dry-run they are only listed.
Records not yet applied and records of erased users are not differences. This too is
safe under traffic, and can be repeated.

  --since, --until     only records in this time range, such as 6h or 2026-01-31T12:00:00Z
  --partitions 0-7,63  only these partitions
  --rewind             do not compare; make the aggregators apply the records again,
                       and wait for them. This does not repair edited counters
  --closed-topic NAME  after a restore to a time before partitions were added: apply the
                       rest of the old topic, and bind the databases to the configured one

Views and shares are checked only within events.retention. If you raised it recently,
pass --since, or events whose ids had already expired would be counted twice.

The exit code is 0 if nothing differed or everything was repaired. It is 4 if --dry-run
found a difference, if --from-log found one that it could not repair, or if likes have
lost their text ids.`,
		Example: `  likectl reconcile --dry-run
  likectl reconcile --all -c configs/tier1.yaml
  likectl reconcile --item post:42 --item reel:7 --admin http://127.0.0.1:9090
  likectl reconcile --item post:42 --counter saves --dry-run --output json
  likectl reconcile --dry-run --since 6h -c configs/tier3.yaml
  likectl reconcile --from-log --partitions 0-7,63 -c configs/tier3.yaml
  likectl reconcile --from-log --rewind --since 2026-01-31T12:00:00Z -c configs/tier3.yaml`,
		Args: cobra.NoArgs,
	}
	cli.UseTarget(cmd, &o.Target)
	set := cmd.Flags()
	set.BoolVar(&o.DryRun, "dry-run", false, "list differences, repair nothing")
	set.BoolVar(&all, "all", false, "compare and repair all counters")
	set.BoolVar(&resume, "resume", false, "with --all: go on from the saved position, also after a day or a database's restart")
	set.BoolVar(&restart, "restart", false, "with --all: ignore the saved position of an unfinished run")
	set.StringArrayVar(&o.Items, "item", nil, "compare and repair the counters of this `TYPE:ID` only, such as post:42")
	set.StringVar(&o.Counter, "counter", "", "only this counter of the items: likes, saves or a configured set")
	set.IntVar(&o.PerSecond, "max-rate", reconcile.DefaultPerSecond, "maximum counters checked or log records read per second, 1 to 10000000")
	fromLog := logFlags(cmd, &o)
	cli.OutputFlag(cmd, &o.Output)
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("counter",
		cobra.FixedCompletions([]string{likes.Likes.String(), likes.Saves.String()}, cobra.ShellCompDirectiveNoFileComp)))
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		o.FromLog = o.FromLog || set.Changed("since")
		if o.FromLog && !cmd.Flags().Changed("admin") {
			o.Admin = "" // no server does this
		}
		if err := checkReconcileOptions(o, all, set.Changed("counter")); err != nil {
			return err
		}
		o.Start, err = startOf(resume, restart, all && !o.DryRun)
		if err != nil {
			return err
		}
		if err := fromLog.complete(&o, time.Now()); err != nil {
			return err
		}
		return run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
	}
	return cmd
}

func startOf(resume, restart, savesPosition bool) (reconcile.Start, error) {
	switch {
	case !resume && !restart:
		return "", nil
	case resume && restart:
		return "", cli.Usagef("--resume and --restart exclude each other: leave out one of them")
	case !savesPosition:
		return "", cli.Usagef("--resume and --restart go with --all and without --dry-run: no other run saves its position")
	case resume:
		return reconcile.Resume, nil
	default:
		return reconcile.Restart, nil
	}
}

// checkReconcileOptions validates the flags. In particular, the user must choose explicitly between a dry run and a repair.
func checkReconcileOptions(o reconcileOptions, all, counter bool) error {
	switch {
	case o.FromLog && (all || len(o.Items) > 0 || counter):
		return cli.Usagef("--from-log and --since go through the log, and not by --all, --item or --counter: leave these out")
	case o.FromLog && o.Admin != "":
		return cli.Usagef("--from-log and --admin exclude each other, and --since implies --from-log: it opens the log and the databases itself, beside the servers")
	case all && len(o.Items) > 0:
		return cli.Usagef("--all and --item exclude each other: leave out one of them")
	case !all && !o.DryRun && !o.FromLog && len(o.Items) == 0:
		return cli.Usagef("say what to do: --dry-run lists the counters that differ from their likes, --all also repairs them, --item TYPE:ID repairs " +
			"one item, --from-log applies missing log records again")
	case counter && len(o.Items) == 0:
		return cli.Usagef("--counter goes with --item; a full run covers every counter")
	case o.PerSecond < 1 || o.PerSecond > reconcile.MaxPerSecond:
		return cli.Usagef("--max-rate is %d, want 1 to %d", o.PerSecond, reconcile.MaxPerSecond)
	case len(o.Items) > reconcile.MaxKeys:
		return cli.Usagef("--item is given %d times, want at most %d; use --all", len(o.Items), reconcile.MaxKeys)
	default:
		return nil
	}
}
