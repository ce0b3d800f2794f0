package reconcile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"likectl/cmd/app"
	"likectl/cmd/cli"
	"likectl/pkg/likes"
	"likectl/pkg/progress"
	"likectl/pkg/reconcile"
	"likectl/pkg/store"
)

// walker runs a walk, here or in a server. While it runs, where it is stands in
// at.
type walker func(ctx context.Context, c reconcile.Config, at *position, found func(reconcile.Found) error) (reconcile.Summary, error)

// position is where a walk is: counters compared, and about how many there are.
type position struct {
	read atomic.Pointer[func() (checked, estimate int64)]
}

func (p *position) follow(read func() (checked, estimate int64)) { p.read.Store(&read) }

func (p *position) sample() progress.Sample {
	read := p.read.Load()
	if read == nil {
		return progress.Sample{}
	}
	checked, estimate := (*read)()
	return progress.Sample{Done: checked, Total: estimate}
}

// target is whose counters are compared.
type target struct {
	name  string
	types likes.ItemTypes
	walk  walker
	close func(context.Context) error
}

func open(ctx context.Context, o Options) (*target, error) {
	if o.Admin != "" {
		return openAdmin(ctx, o)
	}
	types, err := o.Config.ItemTypes()
	if err != nil {
		return nil, err
	}
	tier, err := app.OpenExisting(ctx, o.Config)
	if err != nil {
		return nil, err
	}
	return &target{name: tier.Backend, types: types, walk: walkHere(tier.Auditor, tier.Conflicts(), o.Config.Needs().Cache), close: tier.Close}, nil
}

func openAdmin(ctx context.Context, o Options) (*target, error) {
	client, types, err := app.AskServer(ctx, o.Config, o.Admin)
	if err != nil {
		return nil, err
	}
	return &target{
		name:  "the server at " + o.Admin,
		types: types,
		walk: func(ctx context.Context, c reconcile.Config, at *position, found func(reconcile.Found) error) (reconcile.Summary, error) {
			return client.Reconcile(ctx, c, func(checked, estimate int64) {
				at.follow(func() (int64, int64) { return checked, estimate })
			}, found)
		},
		close: func(context.Context) error { client.Close(); return nil },
	}, nil
}

// walkHere walks in this process, and skips the cache of a tier that has one.
func walkHere(a store.Auditor, votes reconcile.Votes, cached bool) walker {
	return func(ctx context.Context, c reconcile.Config, at *position, found func(reconcile.Found) error) (reconcile.Summary, error) {
		c.Votes = votes
		walk, err := reconcile.New(a, c, found)
		if err != nil {
			return reconcile.Summary{}, err
		}
		at.follow(walk.Progress)
		sum, err := walk.Run(ctx)
		if cached {
			sum.Cache.Skipped = max(int(sum.Checked), len(c.Keys))
		}
		return sum, err
	}
}

// run walks and prints what was found, also when it fails half-way.
func run(ctx context.Context, out, errOut io.Writer, o Options) (err error) {
	if o.FromLog {
		return runFromLog(ctx, out, errOut, o)
	}
	t, err := open(ctx, o)
	if err != nil {
		return fmt.Errorf("no counter was compared: %w", err)
	}
	defer func() { err = errors.Join(err, t.close(context.WithoutCancel(ctx))) }()
	return walkAndPrint(ctx, out, errOut, o, t)
}

func walkAndPrint(ctx context.Context, out, errOut io.Writer, o Options, t *target) error {
	config := reconcile.Config{DryRun: o.DryRun, PerSecond: o.PerSecond}
	for _, text := range o.Items {
		item, err := parseItem(text, t.types)
		if err != nil {
			return err
		}
		config.Keys = append(config.Keys, store.Key{Counter: o.Counter, Item: item})
	}
	var at position
	began := time.Now()
	bar := progress.Start(errOut, "counters", at.sample)
	p := newPrinter(out, o, t)
	if err := p.begin(); err != nil {
		return err
	}
	sum, err := t.walk(ctx, config, &at, p.found)
	bar.Stop()
	if perr := p.summary(sum, time.Since(began), err == nil); perr != nil && err == nil {
		err = perr
	}
	return verdict(o, sum, err)
}

// verdict is the command's error, with its exit code.
func verdict(o Options, sum reconcile.Summary, err error) error {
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
		return nil
	}
}

// unfinished is the error of a comparison that ended early, after so much.
func unfinished(o Options, done string, err error) error {
	kept := "what was repaired stays repaired"
	if o.DryRun {
		kept = "nothing was changed (dry run)"
	}
	if errors.Is(err, context.Canceled) {
		return cli.WithCode(cli.Interrupted, fmt.Errorf("interrupted after %s; %s, run it again for the rest", done, kept))
	}
	return fmt.Errorf("stopped after %s; %s, run it again for the rest: %w", done, kept, err)
}
