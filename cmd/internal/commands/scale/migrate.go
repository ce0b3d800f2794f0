package scale

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/server/host"
	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/pkg/base/progress"
	"likectl/pkg/base/retry"
	"likectl/pkg/base/usageerr"
)

// migrateOptions are the parsed flags and arguments.
type migrateOptions struct {
	service.Target
	Request migrate.Request
	// Watch keeps printing the status until the migration waits for the operator or ends.
	Watch  bool
	Output cli.Output

	// executing is the command line that carries out a dry run.
	executing string
	// serviceFlags are the flags with which the user has named the service.
	serviceFlags []string
	// alone is set if no server runs, and the command has done the work.
	alone bool
}

// NewMigrateCmd returns the command with its subcommands.
func NewMigrateCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Move a running service to another tier, or back",
		Long: `Move a service to another tier, or to a topic with more partitions, while it
keeps answering requests.

  plan      check the target and list the steps
  start     open the target on every instance, and copy what it lacks
  cutover   verify, then switch the instances to the target
  finish    close the old tier; until then, rollback returns to it
  run       all of these in one go; likectl migrate --to N is short for it

The running instances do the work and need no restart. These commands set the
goal and wait for it. Interrupting one does not stop the instances: an interrupted
run still finishes, and cannot be rolled back after that. To stop, use pause or
rollback. Nothing is changed without --execute.

-c names the configuration that the service runs with now, and --target the new
one, which likectl config init --from writes. Every instance must have that file
at the same path. An embedded service needs neither, and may be stopped.`,
		Example: `  # the service that likectl serve has started: see the plan, then move it to tier 3
  likectl migrate --to 3
  likectl migrate --to 3 --execute

  # on real servers, step by step
  likectl config init --from tier1.yaml --tier 2 > tier2.yaml
  likectl migrate plan    -c tier1.yaml --target tier2.yaml
  likectl migrate start   -c tier1.yaml --target tier2.yaml --execute
  likectl migrate cutover -c tier1.yaml --execute
  likectl migrate finish  -c tier1.yaml --execute`,
		Args: cobra.NoArgs,
	}
	var o migrateOptions
	cli.UseTarget(cmd, &o.Target)
	flags := cmd.PersistentFlags()
	flags.IntVar(&o.Request.To, "to", 0, "tier to move to (default: that of --target)")
	flags.StringVar(&o.Request.Target, "target", "", "configuration file of the tier to move to")
	flags.BoolVar(&o.Request.Execute, "execute", false, "carry the command out; without it, it is only checked")
	flags.IntVar(&o.Request.MaxRate, "max-rate", 0, fmt.Sprintf("rows a second that are copied or compared; below the default, counts are read by key (default %d)", migrate.DefaultMaxRate))
	cli.OutputFlag(cmd, &o.Output)
	runWithoutSubcommand(cmd, &o)
	sub := func(action migrate.Action, short, example string) *cobra.Command {
		c := &cobra.Command{Use: string(action), Short: short, Example: "  likectl migrate " + string(action) + " " + example, Args: cobra.NoArgs}
		c.RunE = func(cmd *cobra.Command, args []string) error { return runAction(cmd, action, args, o) }
		cli.OutputFlag(c, &o.Output)
		cmd.AddCommand(c)
		return c
	}
	sub(migrate.ActionRun, "Start, cut over and finish", "--to 2 --execute")
	sub(migrate.ActionPlan, "Check the target as doctor does, and list each step with its undo and an estimate", "-c tier1.yaml --target tier2.yaml")
	sub(migrate.ActionStart, "Open the target on every instance and copy what it lacks; the old tier keeps serving", "-c tier1.yaml --target tier2.yaml --execute")
	sub(migrate.ActionStatus, "Show the phase, the progress and the instances", "-c tier1.yaml --watch").
		Flags().BoolVar(&o.Watch, "watch", false, "print progress until the migration waits for a command or ends")
	sub(migrate.ActionPause, "Suspend copying, verifying and switching; changes are still passed on", "-c tier1.yaml --execute")
	sub(migrate.ActionResume, "Continue a paused migration", "-c tier1.yaml --execute")
	sub(migrate.ActionVerify, "Compare the two tiers under traffic; the exit code is 4 if they differ", "-c tier1.yaml --repair --execute").
		Flags().BoolVar(&o.Request.Repair, "repair", false, "correct the differences; needs --execute")
	sub(migrate.ActionCutover, "Verify, then switch the instances to the target", "-c tier1.yaml --execute")
	sub(migrate.ActionRollback, "Return to the old tier with all that was written since, and end the migration", "-c tier1.yaml --execute")
	sub(migrate.ActionFinish, "Close the old tier for good", "-c tier1.yaml --execute")
	evict := sub(migrate.ActionEvict, "Stop waiting for an instance that is gone for good", "NAME -c tier1.yaml --execute")
	evict.Use, evict.Args = "evict NAME", cobra.ExactArgs(1)
	return cmd
}

// runWithoutSubcommand makes `migrate --to N` short for `migrate run --to N`. Without a target, the command needs no
// valid configuration, since it only prints help.
func runWithoutSubcommand(cmd *cobra.Command, o *migrateOptions) {
	flags := cmd.Flags()
	hasTarget := func() bool { return flags.Changed("to") || flags.Changed("target") }
	load := cmd.PersistentPreRunE
	cmd.PersistentPreRunE = func(called *cobra.Command, args []string) error {
		if called == cmd && !hasTarget() {
			return nil
		}
		return load(called, args)
	}
	cmd.RunE = func(*cobra.Command, []string) error {
		switch {
		case hasTarget():
			return runAction(cmd, migrate.ActionRun, nil, *o)
		case flags.NFlag() == 0:
			return cmd.Help()
		default:
			return cli.Usagef("name the tier to move to or a subcommand, such as `likectl migrate --to 2`; see likectl migrate --help")
		}
	}
}

// runAction completes the options from the command line, and calls [runMigrate].
func runAction(cmd *cobra.Command, action migrate.Action, args []string, o migrateOptions) (err error) {
	o.executing = executingCommand(cmd)
	o.serviceFlags = cli.FlagsAmong(cmd, "config", "data", "embedded", "dsn", "platform-env", "region", "admin")
	o.Request.Action = action
	if len(args) > 0 {
		o.Request.Instance = args[0]
	}
	if cmd.Flags().Changed("max-rate") && o.Request.MaxRate < 1 {
		return cli.Usagef("--max-rate is %d, want 1 or more", o.Request.MaxRate)
	}
	if o.Request.Target != "" {
		if o.Request.Target, err = filepath.Abs(o.Request.Target); err != nil {
			return err
		}
	}
	return runMigrate(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
}

// executingCommand returns the command line that carries out a plan. Someone who asks for the plan goes step by step.
func executingCommand(cmd *cobra.Command) string {
	words := "migrate"
	if action := migrate.Action(cmd.Name()); action == migrate.ActionPlan || action == migrate.ActionStart {
		words = "migrate start"
	}
	return cli.CommandLine(words, append(cli.FlagsExcept(cmd, "execute"), "--execute"))
}

// runMigrate executes o.Request. It writes the result to w, and progress messages to errOut.
func runMigrate(ctx context.Context, w, errOut io.Writer, o migrateOptions) (err error) {
	q := o.Request
	if q.Action == migrate.ActionVerify && !q.Repair {
		q.Execute = true // a verification without --repair changes no data
	}
	q.Execute = q.Execute && q.Action != migrate.ActionPlan && q.Action != migrate.ActionStatus
	waits := q.Execute && q.Action != migrate.ActionPause && q.Action != migrate.ActionEvict

	service, err := o.Open(ctx, service.Options{Migrate: true, KeepBacklog: true, AnyIDs: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, service.Close(context.WithoutCancel(ctx))) }()
	if waits {
		cli.NameStore(errOut, o.Output, service.Name)
		if o.alone, err = host.StandIn(ctx, o.Config, service); err != nil {
			return err
		}
	}

	s, err := service.Migrate(ctx, q)
	if err != nil {
		return usageerr.Mark(err)
	}
	plan, goal := s.Plan, s.Record.Goal
	if plan != nil && (!q.Execute || !plan.Feasible() || len(plan.Route) == 1) {
		return printPlan(w, o, &s)
	}
	if plan != nil {
		printWarnings(errOut, plan)
	}

	// After `migrate resume`, wait only if no server is running and this process does the work itself. Otherwise,
	// the command that started the migration is already waiting, and the copy may take hours.
	if o.Watch || (waits && (q.Action != migrate.ActionResume || o.alone)) {
		if s, err = awaitMigration(ctx, errOut, service, s, o.alone); err != nil {
			return err
		}
	}

	if err := printStatus(w, o, &s); err != nil || q.Action == migrate.ActionStatus {
		return err
	}
	if !q.Execute {
		_, err = fmt.Fprintf(errOut, "Nothing was changed. Add --execute to %s.\n", q.Action)
		return err
	}
	if q.Action == migrate.ActionEvict {
		_, err = fmt.Fprintf(errOut, "Instance %s was evicted. Nothing waits for it any more.\n", q.Instance)
		return err
	}
	return migrationOutcome(q, goal, &s)
}

const (
	pollEvery = 100 * time.Millisecond
	// statusRetryFor is how long to keep retrying when the status cannot be read, for example while an instance restarts.
	statusRetryFor = 30 * time.Second
)

// awaitMigration prints the progress until the migration reaches its goal.
func awaitMigration(ctx context.Context, errOut io.Writer, service *service.Service, s migrate.Status, alone bool) (migrate.Status, error) {
	watcher := watcher{out: errOut, terminal: progress.IsTerminal(errOut)}
	defer watcher.erase()
	for read := time.Now(); !s.Arrived(); {
		watcher.show(&s, time.Now())
		if retry.Sleep(ctx, pollEvery) != nil {
			return s, cli.WithCode(cli.Interrupted, interruption(alone))
		}
		next, err := service.Migrate(ctx, migrate.Request{Action: migrate.ActionStatus})
		switch {
		case err == nil:
			s, read = next, time.Now()
		case time.Since(read) > statusRetryFor:
			return s, fmt.Errorf("the status cannot be read; nothing is lost, and running the command again resumes: %w", err)
		}
	}
	watcher.catchUp(&s.Record)
	return s, nil
}

func interruption(alone bool) error {
	if alone {
		return errors.New("interrupted; nothing is lost, and the migration continues when you run the command again or start a server")
	}
	return errors.New("interrupted; running instances continue the migration, and after `run` or `finish` go past the point of rollback: " +
		"run the command again to wait for it, or `likectl migrate pause --execute` to suspend it")
}

// migrationOutcome returns an error if verification found differences, or if the migration was rolled back while the command
// waited.
func migrationOutcome(q migrate.Request, goal migrate.Goal, s *migrate.Status) error {
	r := &s.Record
	switch v := r.Verified; {
	case q.Action == migrate.ActionPause || q.Action == migrate.ActionResume || q.Action == migrate.ActionRollback:
		return nil
	case r.Active() && v != nil && v.Left() > 0 && (q.Action == migrate.ActionVerify || r.Goal != goal):
		return cli.WithCode(cli.Difference, fmt.Errorf("verification found %s, and tier %d keeps serving; correct that with `likectl migrate verify --repair --execute`",
			cli.Count(v.Left(), "difference"), s.Tier))
	case r.Step == migrate.RolledBack || (r.Returning && !r.Active()):
		return fmt.Errorf("the migration was rolled back meanwhile; tier %d serves", s.Tier)
	default:
		return nil
	}
}
