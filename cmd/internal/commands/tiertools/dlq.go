package tiertools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/tier3/deadletter"
)

// maxDeadLetters limits the page size, since a page is held in memory.
const maxDeadLetters = 100_000

// dlqOptions are the parsed flags and arguments.
type dlqOptions struct {
	Config config.Config
	Output cli.Output
	deadletter.Filter
	// After and Limit select the page.
	After deadletter.Cursor
	Limit int
	// DryRun lists the dead letters without replaying them.
	DryRun bool
}

// logOpener is a function that opens the log and the dead-letter topic.
type logOpener func(ctx context.Context, cfg config.Config) (main, dead store.Log, closeBoth func(context.Context) error, err error)

// dlqFunc is a function that implements a subcommand.
type dlqFunc func(ctx context.Context, w io.Writer, open logOpener, o dlqOptions) error

// NewDLQCmd returns the command with its subcommands.
func NewDLQCmd() *cobra.Command {
	return newDLQCmd(service.OpenLogs, listDeadLetters, replayDeadLetters)
}

func newDLQCmd(open logOpener, list, replay dlqFunc) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dlq",
		Short: "Inspect and replay dead letters: log records that could not be applied",
		Long: `Inspect and replay dead letters: log records that could not be applied, for example because
they are malformed or were written by a newer likectl. They stay in kafka.dead_letter_topic,
unchanged and with the reason, until that topic's retention expires.

A replay appends those that are readable now to the log. Replaying twice is harmless: a like
keeps its timestamp, and a view or share counts once within events.retention.`,
		Args: cobra.NoArgs,
	}
	cmd.PersistentFlags().StringP("config", "c", "", "configuration file, for the topics and their brokers")
	cmd.AddCommand(newDLQListCmd(open, list), newReplayCmd(open, replay))
	return cmd
}

func newDLQListCmd(open logOpener, list dlqFunc) *cobra.Command {
	var o dlqOptions
	var after string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List dead letters that have not been replayed, oldest first",
		Long: `List dead letters that have not been replayed, oldest first and without duplicates. REPLAY
says whether this likectl can read the record now. The JSON output includes each key and
value. Nothing is changed.`,
		Example: `  likectl dlq list -c configs/tier3.yaml
  likectl dlq list -c configs/tier3.yaml --partition 3 --offset 17 -o json
  likectl dlq list -c configs/tier3.yaml --reason version --since 24h --limit 20`,
		Args: cobra.NoArgs,
	}

	cli.UseConfig(cmd, &o.Config, nil)
	chosen := filterFlags(cmd, &o.Filter)
	cmd.Flags().StringVar(&after, "after", "", "start after this `POSITION`, as printed by the previous page")
	cmd.Flags().IntVar(&o.Limit, "limit", 100, "maximum number of entries to list")
	cli.OutputFlag(cmd, &o.Output)

	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if o.Limit < 1 || o.Limit > maxDeadLetters {
			return cli.Usagef("--limit is %d, want 1 to %d", o.Limit, maxDeadLetters)
		}
		if after != "" {
			if o.After, err = deadletter.ParseCursor(after); err != nil {
				return cli.Usagef("--after: %w", err)
			}
		}
		if err := o.complete(chosen); err != nil {
			return err
		}
		return list(cmd.Context(), cmd.OutOrStdout(), open, o)
	}
	return cmd
}

func newReplayCmd(open logOpener, replay dlqFunc) *cobra.Command {
	var o dlqOptions
	cmd := &cobra.Command{
		Use:   "replay",
		Short: "Append dead letters that are readable now to the log",
		Long: `List the dead letters that are readable now. With --dry-run=false, append them to the log,
where aggregators apply them as usual. The others stay, with their reason. It is safe to run
under traffic, and to run again after an interruption.

A record goes to the partition of the item that its event names. A record whose key names a
different item is ambiguous and is not replayed.

A replay is refused during a migration, and into a topic that a migration has closed. For the
dead letters of such a topic, give the service's present configuration, and name their
dead-letter topic in LIKECTL_KAFKA_DEAD_LETTER_TOPIC.`,
		Example: `  likectl dlq replay -c configs/tier3.yaml
  likectl dlq replay -c configs/tier3.yaml --reason version --dry-run=false
  likectl dlq replay -c configs/tier3.yaml --partition 3 --offset 17 --dry-run=false -o json`,
		Args: cobra.NoArgs,
	}
	cli.UseConfig(cmd, &o.Config, nil)
	chosen := filterFlags(cmd, &o.Filter)
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", true, "change nothing; --dry-run=false replays")
	cli.OutputFlag(cmd, &o.Output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := o.complete(chosen); err != nil {
			return err
		}
		topic := o.Config.Kafka.Store()
		cli.NameStore(cmd.ErrOrStderr(), o.Output, topic.String())
		return replay(cmd.Context(), cmd.OutOrStdout(), open, o)
	}
	return cmd
}

// dlqTimes holds the unparsed time flags.
type dlqTimes struct{ since, until string }

func filterFlags(cmd *cobra.Command, f *deadletter.Filter) *dlqTimes {
	var t dlqTimes
	set := cmd.Flags()
	set.StringVar(&f.Topic, "topic", "", "only records from this topic")
	set.IntSliceVar(&f.Partitions, "partition", nil, "only records from this partition; repeatable")
	set.Int64SliceVar(&f.Offsets, "offset", nil, "only the record at this offset; repeatable")
	set.StringVar(&f.Reason, "reason", "", "only records whose reason contains this text")
	set.StringVar(&t.since, "since", "", "only records dead-lettered since this `TIME`: 2026-01-31T12:00:00Z, or a duration ago such as 24h")
	set.StringVar(&t.until, "until", "", "only records dead-lettered before this `TIME`")
	return &t
}

// complete parses --since and --until into o, and checks that Kafka is configured.
func (o *dlqOptions) complete(t *dlqTimes) (err error) {
	now := time.Now()
	if o.Since, err = cli.ParseTime("--since", t.since, now); err != nil {
		return err
	}
	if o.Until, err = cli.ParseTime("--until", t.until, now); err != nil {
		return err
	}
	if !o.Since.IsZero() && !o.Until.IsZero() && !o.Since.Before(o.Until) {
		return cli.Usagef("--since %s is not before --until %s: the range is empty", t.since, t.until)
	}
	if len(o.Config.Kafka.Addrs) == 0 {
		return cli.Usagef("no Kafka is configured, and only tiers with a log have dead letters: give the configuration of the service " +
			"with -c, as in -c configs/tier3.yaml, or set LIKECTL_KAFKA_ADDRS")
	}
	return nil
}

// listDeadLetters prints a page of dead letters.
func listDeadLetters(ctx context.Context, w io.Writer, open logOpener, o dlqOptions) error {
	return withLogs(ctx, open, o, func(_, dead store.Log) error {
		letters, more, err := deadletter.List(ctx, dead, o.Filter, o.After, o.Limit)
		if err != nil {
			return err
		}
		return printLetters(w, o, letters, more)
	})
}

// replayDeadLetters appends dead letters to the log again, or lists them in a dry run.
func replayDeadLetters(ctx context.Context, w io.Writer, open logOpener, o dlqOptions) error {
	return withLogs(ctx, open, o, func(log, dead store.Log) error {
		if !o.DryRun {
			if err := service.CheckAppend(ctx, o.Config); err != nil {
				return err
			}
		}
		p := &replayPrinter{w: w, o: o}
		report, err := deadletter.Replay(ctx, dead, log, deadletter.Options{Filter: o.Filter, Stripes: o.Config.Layout().Stripes, DryRun: o.DryRun, Each: p.letter})
		return errors.Join(err, p.end(report, err))
	})
}

// withLogs opens the log and the dead-letter topic, calls fn, and closes both.
func withLogs(ctx context.Context, open logOpener, o dlqOptions, fn func(main, dead store.Log) error) (err error) {
	log, dead, closeBoth, err := open(ctx, o.Config)
	if err != nil {
		return explainOpenError(o.Config.File(), err)
	}
	defer func() { err = errors.Join(err, closeBoth(context.WithoutCancel(ctx))) }()
	return fn(log, dead)
}

// explainOpenError adds advice to an error from opening the logs.
func explainOpenError(file string, err error) error {
	switch {
	case errors.Is(err, likes.ErrUnavailable) && file != "":
		return fmt.Errorf("%w; nothing was changed; to diagnose, run `likectl doctor -c %s`", err, file)
	case errors.Is(err, likes.ErrUnavailable):
		return fmt.Errorf("%w; nothing was changed; check the brokers' addresses, or give the configuration of the service with -c", err)
	case errors.Is(err, likes.ErrInvalid) && file != "":
		return cli.Usagef("%w; check kafka.topic and kafka.dead_letter_topic: the service makes its topics when it first starts", err)
	case errors.Is(err, likes.ErrInvalid):
		return cli.Usagef("%w; give the configuration of the service with -c: it makes its topics when it first starts", err)
	default:
		return err
	}
}
