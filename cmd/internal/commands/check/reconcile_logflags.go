package check

import (
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/pkg/store/sharding/shard"
)

// logOptions holds the options of `likectl reconcile --from-log`.
type logOptions struct {
	// Since and Until select records by time. Zero means no bound.
	Since, Until time.Time
	// Partitions selects the log partitions to read. If it is empty, all partitions are read.
	Partitions []int
	// Rewind makes the aggregators reapply the records. NoWait returns without waiting for them.
	Rewind, NoWait bool
	// ClosedTopic is a topic that a migration has closed. All of it is read, instead of the configured one.
	ClosedTopic string
}

// given holds the unparsed flags of --from-log.
type given struct {
	cmd                      *cobra.Command
	since, until, partitions string
}

func logFlags(cmd *cobra.Command, o *reconcileOptions) *given {
	g := &given{cmd: cmd}
	set := cmd.Flags()
	set.BoolVar(&o.FromLog, "from-log", false, "compare the databases with the log, and apply missing records again")
	set.StringVar(&g.since, "since", "", "--from-log for the records since this `TIME`: 2026-01-31T12:00:00Z, or an age such as 6h")
	set.StringVar(&g.until, "until", "", "with --from-log: records before this `TIME` only; by default, up to the current end")
	set.StringVar(&g.partitions, "partitions", "", "with --from-log: these partitions of the log only, such as `0-7,63`")
	set.BoolVar(&o.Log.Rewind, "rewind", false, "with --from-log: have running aggregators apply the records again, and compare nothing")
	set.BoolVar(&o.Log.NoWait, "no-wait", false, "with --rewind: do not wait for the aggregators to finish")
	set.StringVar(&o.Log.ClosedTopic, "closed-topic", "", "with --from-log: apply all of this `TOPIC`, which a migration has closed")
	return g
}

// complete parses the flags into o.Log. It rejects flags that would have no effect or that contradict each other.
func (g *given) complete(o *reconcileOptions, now time.Time) (err error) {
	set := g.cmd.Flags()
	for _, name := range []string{"until", "partitions", "rewind", "no-wait", "closed-topic"} {
		if set.Changed(name) && !o.FromLog {
			return cli.Usagef("--%s goes with --from-log", name)
		}
	}

	if o.Log.Since, err = cli.ParseTime("--since", g.since, now); err != nil {
		return err
	}
	if o.Log.Until, err = cli.ParseTime("--until", g.until, now); err != nil {
		return err
	}
	if set.Changed("partitions") {
		if o.Log.Partitions, err = parsePartitions(g.partitions); err != nil {
			return err
		}
	}

	switch {
	case set.Changed("closed-topic") && o.Log.ClosedTopic == "":
		return cli.Usagef("--closed-topic is empty, want the name of a topic")
	case o.Log.ClosedTopic != "" && (o.Log.Rewind || g.since+g.until+g.partitions != ""):
		return cli.Usagef("--closed-topic reads the whole topic: leave out --since, --until, --partitions and --rewind")
	case o.Log.Since.After(now):
		return cli.Usagef("--since %s is in the future", g.since)
	case !o.Log.Since.IsZero() && !o.Log.Until.IsZero() && !o.Log.Since.Before(o.Log.Until):
		return cli.Usagef("--since %s is not before --until %s: the range is empty", g.since, g.until)
	case o.Log.NoWait && !o.Log.Rewind:
		return cli.Usagef("--no-wait goes with --rewind")
	case o.Log.Rewind && !o.Log.Until.IsZero():
		return cli.Usagef("--rewind and --until exclude each other: a rewind applies everything up to the current offset")
	default:
		return nil
	}
}

// parsePartitions parses a list of partition numbers and ranges, such as 0-7,63.
func parsePartitions(text string) (all []int, err error) {
	bad := func(part, why string) error {
		return cli.Usagef("--partitions %s: %q %s; want numbers and ranges from 0 to %d, such as 0-7,63", text, part, why, shard.MaxPartitions-1)
	}
	known := map[int]bool{}
	for part := range strings.SplitSeq(text, ",") {
		low, high, isRange := strings.Cut(part, "-")
		from, err := strconv.Atoi(low)
		to := from
		if err == nil && isRange {
			to, err = strconv.Atoi(high)
		}
		if err != nil || from < 0 || from > to || to >= shard.MaxPartitions {
			return nil, bad(part, "is not a partition")
		}
		for p := from; p <= to; p++ {
			if known[p] {
				return nil, bad(part, "is named twice")
			}
			known[p] = true
			all = append(all, p)
		}
	}
	return all, nil
}
