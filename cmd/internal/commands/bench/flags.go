package bench

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
)

// flags holds the unparsed flags that `bench run` and `bench capacity` share.
type flags struct {
	url, workload, itemType     string
	connections                 int
	duration, warmup, timeout   time.Duration
	users, items, preload       int64
	seed                        uint64
	poisson, unchecked, product bool
	watch, itemIDs              []string
	target                      service.Target
	given                       func(flag string) bool
}

func (f *flags) add(cmd *cobra.Command) {
	defaults := config.Default()
	set := cmd.Flags()
	set.StringVar(&f.url, "url", "http://"+defaults.Listen, "`URL` of the API, or that of -c")
	cli.UseServer(cmd, &f.target)
	set.StringVar(&f.workload, "workload", "default", "workload to send; see likectl bench run --help")
	set.IntVar(&f.connections, "connections", 64, "connections, 1 to 100000")
	set.DurationVar(&f.duration, "duration", 10*time.Second, "how long to measure")
	set.DurationVar(&f.warmup, "warmup", 2*time.Second, "how long to send before measuring")
	set.DurationVar(&f.timeout, "timeout", 10*time.Second, "timeout of one request")
	set.Int64Var(&f.users, "users", 100_000, "number of users")
	set.Int64Var(&f.items, "items", 100_000, "number of test items")
	set.StringArrayVar(&f.itemIDs, "item-id", nil, "use the item with this `ID` instead of test items, and change its counts; repeatable")
	set.StringVar(&f.itemType, "item-type", "post", "the type of all items")
	set.Int64Var(&f.preload, "preload", 0, "number of likes to store before the run, unless they exist")
	set.Uint64Var(&f.seed, "seed", 1, "seed of the random generator")
	set.BoolVar(&f.poisson, "poisson", true, "send at random (Poisson) intervals instead of even ones")
	set.BoolVar(&f.product, "product", false, "use signed-in users, owners, private items, blocks and follows")
	set.BoolVar(&f.unchecked, "no-check", false, "skip the check of the counts after a run")
	set.StringArrayVar(&f.watch, "watch", nil, "record the CPU time of `NAME=PID` and its children; repeatable")
	cli.AddStoreFlags(cmd)
	f.given = set.Changed
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("workload", cobra.FixedCompletions(workload.Names(), cobra.ShellCompDirectiveNoFileComp)))
}

// config builds the benchmark configuration from the flags. The settings that come from the server are added later,
// by connect.
func (f *flags) config() (c bench.Config, err error) {
	if c.URL, err = url.Parse(f.url); err != nil {
		return c, cli.Usagef("--url: %w", err)
	}
	if c.Mix, err = workload.Named(f.workload); err != nil {
		return c, cli.Usagef("--workload: %w", err)
	}
	c.Population = workload.Population{Users: f.users, Items: f.items}
	c.Preload, c.ItemType, c.Connections, c.Seed = f.preload, f.itemType, f.connections, f.seed
	c.Duration, c.Warmup, c.Timeout = f.duration, f.warmup, f.timeout
	c.Poisson, c.Unchecked = f.poisson, f.unchecked
	c.Product = f.product || c.Mix.AddsItems()
	if err := f.useNamedItems(&c); err != nil {
		return c, err
	}
	if c.Watch, err = parseWatch(f.watch); err != nil {
		return c, err
	}
	if err := c.Validate(); err != nil {
		return c, cli.Usagef("%w", err)
	}
	return c, nil
}

// useNamedItems replaces the test items with those of --item-id, if there are any.
func (f *flags) useNamedItems(c *bench.Config) error {
	if len(f.itemIDs) == 0 {
		return nil
	}
	if f.given("items") {
		return cli.Usagef("--item-id and --items exclude each other")
	}
	for _, id := range f.itemIDs {
		if !slices.Contains(c.ItemIDs, id) {
			c.ItemIDs = append(c.ItemIDs, id)
		}
	}
	c.Population.Items = int64(len(c.ItemIDs))
	c.Mix.Liked = 1
	return nil
}

// parseWatch parses the NAME=PID values of --watch.
func parseWatch(texts []string) (map[string]int, error) {
	pids := make(map[string]int, len(texts))
	for _, text := range texts {
		name, number, ok := strings.Cut(text, "=")
		pid, err := strconv.Atoi(number)
		if !ok || name == "" || err != nil || pid < 1 {
			return nil, cli.Usagef("--watch %s: want NAME=PID, such as likectl=4711", text)
		}
		if err := bench.CheckProcess(pid); err != nil {
			return nil, cli.Usagef("--watch %s: %w", text, err)
		}
		pids[name] = pid
	}
	return pids, nil
}

// parseLimits parses the values of --expect or --limit.
func parseLimits(flag string, texts []string) (limits []result.Limit, err error) {
	for _, text := range texts {
		l, err := result.ParseLimit(text)
		if err != nil {
			return nil, cli.Usagef("--%s %s: %w", flag, text, err)
		}
		limits = append(limits, l)
	}
	return limits, nil
}

// server stores the server's addresses and configuration in o.
func (f *flags) server(o *Options) {
	o.Target = f.target
	if !f.given("url") {
		o.Bench.URL.Host = o.Config.Listen
	}
}
