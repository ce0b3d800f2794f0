package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/base/progress"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/jobs/reconcile/fromlog"
)

// runFromLog compares the databases with the log. With --rewind, it instead moves back the log offsets that the
// databases have stored, so that the aggregators apply the records again.
func runFromLog(ctx context.Context, out, errOut io.Writer, o reconcileOptions) (err error) {
	if !o.Config.Needs().Log && service.RequireStore(o.Config) != nil {
		return noLog(o.Config.Tier)
	}
	a, err := service.Assemble(ctx, o.Config, service.Options{KeepBacklog: true, ClosedTopic: o.Log.ClosedTopic})
	if err != nil {
		return fmt.Errorf("nothing was compared: %w", err)
	}
	defer func() { err = errors.Join(err, a.Close(context.WithoutCancel(ctx))) }()

	o.Config = a.Config // a migration may have changed the tier
	switch {
	case !o.Config.Needs().Log:
		return noLog(o.Config.Tier)
	case !o.Config.Embedded && !a.Migration.Side.Embedded && len(o.Config.Kafka.Addrs) == 0:
		return cli.Usagef("nothing was compared: the service runs tier %d, but kafka.addrs is not set; pass its configuration with -c", o.Config.Tier)
	}

	stores, err := a.WithLog(ctx)
	if err != nil {
		return fmt.Errorf("nothing was compared: %w", err)
	}
	p := &logPrinter{w: out, o: o, types: a.Types(), texts: textIDsOf(ctx, a.Codec), target: a.Backend}
	walk, err := fromlog.New(ctx, stores, fromlog.Config{
		Since: o.Log.Since, Until: o.Log.Until, Partitions: o.Log.Partitions, DryRun: o.DryRun, PerSecond: o.PerSecond, Remembered: o.Config.Events.Retention,
	}, p.found)
	if err != nil {
		return usageerr.Mark(err)
	}
	if walk.MayLack(o.Config.Kafka.Retention) {
		_, _ = fmt.Fprintln(errOut, "warning: records after --since may have left the log; only `likectl reconcile --all` checks their items")
	}

	if o.Log.Rewind {
		return rewind(ctx, p, errOut, o, walk)
	}
	sum, err := compareLog(ctx, p, errOut, walk)
	if err == nil && o.Log.ClosedTopic != "" && !o.DryRun {
		err = bindTopic(ctx, errOut, a)
	}
	return logVerdict(o, sum, err)
}

func bindTopic(ctx context.Context, errOut io.Writer, a *service.Assembly) error {
	n, err := a.BindTopic(ctx)
	if n > 0 {
		_, _ = fmt.Fprintf(errOut, "bound %s to topic %s; start the instances with this configuration, and they apply it\n", cli.Count(int64(n), "database"), a.Config.Kafka.Topic)
	}
	return err
}

// goesOnElsewhere reports whether later likes are in a topic that the configured service does not read.
func goesOnElsewhere(o reconcileOptions, sum fromlog.Summary) bool {
	return sum.ContinuedIn != "" && sum.ContinuedIn != o.Config.Kafka.Topic
}

func noLog(tier int) error {
	return cli.Usagef("nothing was compared: tier %d has no log: each like is in its database when it is acknowledged; "+
		"pass the configuration of a tier 3 service, as in -c configs/tier3.yaml", tier)
}

func compareLog(ctx context.Context, p *logPrinter, errOut io.Writer, walk *fromlog.Walk) (fromlog.Summary, error) {
	if err := p.begin(); err != nil {
		return fromlog.Summary{}, err
	}
	began := time.Now()
	bar := progress.Start(errOut, "records", func() progress.Sample {
		done, total := walk.Progress()
		return progress.Sample{Done: done, Total: total}
	})
	sum, err := walk.Run(ctx)
	bar.Stop()
	if e := p.summary(sum, time.Since(began), err == nil); err == nil {
		err = e
	}
	return sum, err
}

// logVerdict converts the result of a comparison into the command's error and exit code.
func logVerdict(o reconcileOptions, sum fromlog.Summary, err error) error {
	switch left := sum.Differences - sum.Repaired; {
	case err != nil:
		return unfinished(o, cli.Count(sum.Records, "record"), err)
	case goesOnElsewhere(o, sum) && o.Log.ClosedTopic != "":
		return cli.WithCode(cli.Difference, fmt.Errorf("later likes went to topic %s; run this again with --closed-topic %[1]s", sum.ContinuedIn))
	case goesOnElsewhere(o, sum):
		return cli.WithCode(cli.Difference, fmt.Errorf("a migration has closed topic %s, and later likes are in topic %s, which these databases do not apply; "+
			"stop the instances, and run `likectl reconcile --from-log --closed-topic %[1]s` with the configuration of %[2]s", o.Config.Kafka.Topic, sum.ContinuedIn))
	case o.DryRun && left > 0:
		return cli.WithCode(cli.Difference, fmt.Errorf("%s; nothing was changed, repair them without --dry-run", cli.Count(left, "difference")))
	case left > 0:
		return cli.WithCode(cli.Difference, fmt.Errorf("%s could not be repaired; the list gives the reasons, and all others are repaired", cli.Count(left, "difference")))
	case sum.Missed > 0:
		return cli.WithCode(cli.Difference, fmt.Errorf("%s expired before a database applied them; restore a newer backup, or import an export", cli.Count(sum.Missed, "record")))
	default:
		return lostIDs(sum.LostIDs)
	}
}

// rewind makes the aggregators apply records again. Unless --no-wait is set, it waits for them to finish.
func rewind(ctx context.Context, p *logPrinter, errOut io.Writer, o reconcileOptions, walk *fromlog.Walk) error {
	all, err := walk.Rewinding(ctx)
	if err != nil {
		return usageerr.Mark(err)
	}

	began := time.Now()
	var r rewinding
	if o.DryRun {
		r.rewound = all
	} else {
		err = walk.Rewind(ctx, all, func(one fromlog.Rewound) error {
			r.rewound = append(r.rewound, one)
			return nil
		})
		if err == nil && !o.Log.NoWait && len(all) > 0 {
			var done atomic.Int64
			bar := progress.Start(errOut, "records applied again", func() progress.Sample {
				return progress.Sample{Done: done.Load(), Total: fromlog.Records(all)}
			})
			err = walk.Await(ctx, all, &done)
			bar.Stop()
			r.applied = done.Load()
			r.waited = err == nil
		}
	}
	r.took = time.Since(began)

	printErr := p.rewound(r, err == nil)
	if err == nil {
		err = printErr
	}
	switch {
	case errors.Is(err, context.Canceled):
		return cli.WithCode(cli.Interrupted, fmt.Errorf("interrupted: %s of %d rewound; aggregators apply these without this command, and running it again is harmless",
			cli.Count(int64(len(r.rewound)), "partition"), len(all)))
	case err != nil:
		return fmt.Errorf("%s of %d rewound: %w", cli.Count(int64(len(r.rewound)), "partition"), len(all), err)
	default:
		return nil
	}
}
