package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// runReconcile compares the counters with their edges and prints a report, even if the comparison fails partway.
func runReconcile(ctx context.Context, out, errOut io.Writer, o reconcileOptions) (err error) {
	if o.FromLog {
		return runFromLog(ctx, out, errOut, o)
	}
	t, err := o.Open(ctx, service.Options{AnyIDs: !slices.ContainsFunc(o.Items, isID)})
	if err != nil {
		return fmt.Errorf("no counter was compared: %w", err)
	}
	defer func() { err = errors.Join(err, t.Close(context.WithoutCancel(ctx))) }()
	return walkAndPrint(ctx, out, errOut, o, t)
}

// isID reports whether item, in the form TYPE:ID, contains an id as API clients send it. The --item flag also
// accepts the internal number under which a text id is stored (see `likectl key`). For such a number, isID returns
// false.
func isID(item string) bool {
	n, err := likes.ParseID(item[strings.Index(item, ":")+1:])
	return err != nil || n <= ids.FirstItem
}

// walkAndPrint compares the counters that o selects with their edges, and prints the differences and the totals.
func walkAndPrint(ctx context.Context, out, errOut io.Writer, o reconcileOptions, t *service.Service) error {
	counters := t.Types.Counters.Sets()
	if o.Counter != "" {
		counter, err := t.Types.Counters.ParseSet(o.Counter)
		if err != nil {
			return cli.Usagef("--counter: %w", err)
		}
		counters = []likes.Counter{counter}
	}

	shown := &reconcileDisplay{out: errOut}
	config := reconcile.Config{DryRun: o.DryRun, PerSecond: o.PerSecond, Start: o.Start, Report: shown.show, Notify: shown.notify}
	for _, text := range o.Items {
		k, err := cli.ParseKey(t.Types, likes.Likes.String(), text)
		if isID(text) {
			k.Item, err = t.Item(ctx, ids.Fresh, text)
		}
		if err != nil {
			return fmt.Errorf("--item: %w", err)
		}
		for _, counter := range counters {
			config.Keys = append(config.Keys, store.Key{Counter: counter, Item: k.Item})
		}
	}

	began := time.Now()
	p := newDriftPrinter(out, o, t)
	p.texts = textIDsOf(ctx, t.IDs)
	if err := p.begin(); err != nil {
		return err
	}
	sum, err := reconcileInParts(ctx, t, config, len(counters), p.found)
	shown.stop()
	if printErr := p.summary(sum, time.Since(began), err == nil); printErr != nil && err == nil {
		err = printErr
	}
	return reconcileVerdict(o, sum, err)
}

// reconcileInParts divides a list of counters that is too long for one scan. An item's counters stay together.
func reconcileInParts(ctx context.Context, t *service.Service, c reconcile.Config, perItem int, found func(reconcile.Found) error) (reconcile.Summary, error) {
	rest, n := c, min(len(c.Keys), reconcile.MaxKeys/perItem*perItem)
	c.Keys, rest.Keys = c.Keys[:n], c.Keys[n:]
	a, err := t.Reconcile(ctx, c, func(int64, int64) {}, found) // c.Report has the progress
	if err != nil || len(rest.Keys) == 0 {
		return a, err
	}
	b, err := reconcileInParts(ctx, t, rest, perItem, found)
	return reconcile.Summary{
		Checked: a.Checked + b.Checked, Drifted: a.Drifted + b.Drifted, Repaired: a.Repaired + b.Repaired, Busy: a.Busy + b.Busy,
		ExtraVotes: a.ExtraVotes + b.ExtraVotes, Magnitude: a.Magnitude + b.Magnitude,
		Cache: reconcile.Cached{
			Present: a.Cache.Present + b.Cache.Present, Skipped: a.Cache.Skipped + b.Cache.Skipped, Behind: a.Cache.Behind + b.Cache.Behind,
			Wrong: slices.Concat(a.Cache.Wrong, b.Cache.Wrong),
		},
	}, err
}

// reconcileVerdict converts the result of a scan into the command's error and exit code.
func reconcileVerdict(o reconcileOptions, sum reconcile.Summary, err error) error {
	switch left := sum.Drifted - sum.Repaired; {
	case err != nil:
		return unfinished(o, cli.Count(sum.Checked, "counter"), err)
	case o.DryRun && left > 0:
		return cli.WithCode(cli.Difference, fmt.Errorf(
			"%d of %s differ from their likes; nothing was changed, repair them with --all", left, cli.Count(sum.Checked, "counter")))
	case left > 0:
		return fmt.Errorf("%s differ again after three repairs: another program is changing counters or edges", cli.Count(left, "counter"))
	case o.DryRun && sum.ExtraVotes > 0:
		return cli.WithCode(cli.Difference, errors.New("some users have two votes of one group; nothing was changed, keep the latest with --all"))
	case o.DryRun && sum.Cache.Left() > 0:
		return cli.WithCode(cli.Difference, fmt.Errorf(
			"the cache has %s; nothing was changed, repair it without --dry-run", cli.Count(sum.Cache.Left(), "wrong count")))
	case sum.Cache.Left() > 0:
		return fmt.Errorf("the cache may still have %s: it did not respond; run it again", cli.Count(sum.Cache.Left(), "wrong count"))
	default:
		return lostIDs(sum.LostIDs)
	}
}

// lostIDs returns the command's error for a number of likes without a text id.
func lostIDs(n int64) error {
	if n == 0 {
		return nil
	}
	return cli.WithCode(cli.Difference, fmt.Errorf("the store has lost the text ids of %s; to bring them back, %s", cli.Count(n, "like"), reconcile.LostIDsAdvice))
}

// unfinished returns the error for a scan that stopped early. The done argument says how far the scan got, as in "12
// counters".
func unfinished(o reconcileOptions, done string, err error) error {
	kept := "what was repaired stays repaired"
	if o.DryRun {
		kept = "nothing was changed (dry run)"
	}
	if errors.Is(err, context.Canceled) {
		return cli.WithCode(cli.Interrupted, fmt.Errorf("interrupted after %s; %s, run it again for the rest", done, kept))
	}
	return fmt.Errorf("stopped after %s; %s, run it again for the rest: %w", done, kept, err)
}
