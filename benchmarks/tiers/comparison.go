package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"likectl/benchmarks/runner"
	"likectl/benchmarks/workload"
)

// The cases of a comparison besides feed and like.
const (
	itemImport   runner.Traffic = "import"
	footprint    runner.Traffic = "space"
	emptyRedis   runner.Traffic = "emptied Redis"
	newInstance  runner.Traffic = "new instance"
	twoInstances runner.Traffic = "two instances"
	longRun      runner.Traffic = "15 minutes"
)

var comparedDatasets = []string{large, small, history}

// comparison runs the yardsticks and the tiers on one dataset. Its servers stay up through several parts, because
// warming them takes longer than measuring them.
type comparison struct {
	*lab

	chosen []*contender
}

// contender is one server of a comparison, and the [runner.Stage] of its cases.
type contender struct {
	*comparison

	name     string
	users    *audience
	up, down func(context.Context) error
	cases    map[runner.Traffic]measure

	started bool
	failure error // of up
}

func compared(dataset, system string) string { return dataset + ", " + system }

// comparisons returns the parts that compare the tiers with the yardsticks.
func (l *lab) comparisons() (parts []part) {
	for _, name := range comparedDatasets {
		c, d := &comparison{lab: l}, l.dataset(name)
		all := append(make([]*contender, 0, 3+len(siteTiers)), c.yardstick(inMemory, d), c.yardstick(ownSQL, d))
		for _, program := range l.programs() {
			all = append(all, c.tier(l.embeddedSite(d), program))
		}
		for _, tier := range siteTiers {
			for _, program := range l.programs() {
				all = append(all, c.tier(l.site(tier, d), program))
			}
		}
		add := func(load runner.Traffic, rounds int, about string) {
			parts = append(parts, c.part(all, part{name: compared(name, string(load)), rounds: rounds, about: about}, load))
		}
		const requests = "Closed loop; rates in requests. The CPU time of a yardstick's server is listed under likectl."
		if name == large {
			parts = append(parts, c.part(all, restartPart, restart), c.part(all, visitsPart, visits))
			for _, load := range dayLoads {
				add(load, someRounds, requests)
			}
		}
		add(feed, someRounds, requests)
		add(like, someRounds, requests)
		if name == large {
			add(twoInstances, 1, "*mixed*, with half of the connections on a second process. The CPU time of both is listed under likectl.")
			add(itemImport, 1, "`likectl import --kind items` through a running server, and COPY of the same file into the table of *sql*.")
			add(footprint, 1, "Memory after the four counts of every item were read once.")
			add(emptyRedis, 1, "Feeds from the moment of a FLUSHALL. Tier 1 and *sql* are warm.")
			add(newInstance, 1, "Feeds from the moment at which a new process is ready. *sql* is warm.")
			add(longRun, 1, "*mixed* in 15 runs of 20 times -length. The CPU times are those of the last.")
			parts[len(parts)-1].optional = true
			parts = append(parts, c.part(all, viewsPart, singleViews, batchedViews, onlyViews))
		}
	}
	return parts
}

// programs returns the binaries to measure. The empty name stands for the lab's.
func (l *lab) programs() []string {
	if l.before == "" {
		return []string{""}
	}
	return []string{"", l.before}
}

// part adds the contenders' cases for some loads to p.
func (c *comparison) part(all []*contender, p part, loads ...runner.Traffic) part {
	p.comparison, p.timeout = c, 30*time.Minute
	for _, one := range all {
		for _, load := range loads {
			if one.cases[load] == nil {
				continue
			}
			p.add(one.name, load, one, one.cases[load])
			if c.only.MatchString(p.cases[len(p.cases)-1].Name()) && !slices.Contains(c.chosen, one) {
				c.chosen = append(c.chosen, one)
			}
		}
	}
	return p
}

func (c *comparison) yardstick(kind string, d *dataset) *contender {
	y := &yardstick{lab: c.lab, kind: kind, audience: newAudience(d)}
	cases := map[runner.Traffic]measure{feed: y.feeds, like: y.likes}
	for _, load := range dayLoads {
		cases[load] = y.day(load)
	}
	if kind == ownSQL {
		cases[itemImport], cases[emptyRedis], cases[newInstance] = recorded(&y.imported), y.feeds, y.feeds
		cases[restart] = y.throughRestart
		cases[visits] = y.visits()
	}
	return &contender{comparison: c, name: compared(d.setup, kind), users: &y.audience, up: y.up, down: y.down, cases: cases}
}

// tier returns a site's contender. If program is set, it runs that binary instead of the lab's.
func (c *comparison) tier(s *site, program string) *contender {
	name := s.useProgram(program)
	s.coldJava = true
	up := func(ctx context.Context) error {
		s.config = "" // with -repeat, the binary may have a newer schema
		return s.Enter(ctx)
	}
	writing := func(run measure) measure {
		return func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			if err := s.warmJava(ctx, s.tier); err != nil {
				return runner.Sample{}, err
			}
			return run(ctx, d)
		}
	}
	cases := map[runner.Traffic]measure{
		feed: s.reads(feed), like: writing(s.likeClosedLoop),
		itemImport: recorded(&s.imported), footprint: s.footprint, emptyRedis: s.afterFlush, newInstance: s.afterRestart,
	}
	cases[longRun] = writing(s.dayLong)
	cases[singleViews] = writing(s.amongFeeds(singleViews, 1))
	cases[batchedViews] = writing(s.amongFeeds(batchedViews, workload.ViewsPerFeed))
	cases[onlyViews] = writing(s.viewsAlone)
	if s.embedded {
		delete(cases, emptyRedis)
	} else if s.tier <= 2 {
		cases[twoInstances] = s.onTwoInstances
		cases[restart] = s.throughRestart
		cases[visits] = s.visits()
	}
	for _, load := range dayLoads {
		cases[load] = writing(s.day(load))
	}
	return &contender{comparison: c, name: compared(s.setup, name), users: &s.audience, up: up, down: s.end, cases: cases}
}

// recorded reports a measurement that was taken while the dataset was loaded.
func recorded(s *runner.Sample) measure {
	return func(context.Context, time.Duration) (runner.Sample, error) { return *s, nil }
}

// Enter starts all servers of the comparison, so that no import comes between the cases of a round.
func (c *contender) Enter(ctx context.Context) error {
	for _, one := range c.chosen {
		if began := time.Now(); !one.started {
			one.started, one.failure = true, one.up(ctx)
			fmt.Fprintf(os.Stderr, "%s: the set-up took %.1f s\n", one.name, time.Since(began).Seconds())
		}
	}
	return c.failure
}

// Leave recounts only the most popular items. Reading all of them would warm the caches for the next round.
func (c *contender) Leave(ctx context.Context) error {
	if c.failure != nil {
		return nil //nolint:nilerr // Enter has reported it
	}
	return c.users.recount(ctx, 1000)
}

// finish recounts the tiers in full, and stops the servers.
func (c *comparison) finish(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for _, one := range c.chosen {
		err, one.started = errors.Join(err, one.down(ctx)), false
	}
	return errors.Join(err, c.Leave(ctx))
}

// addRatios compares each sample with that of the SQL service under the same load and in the same round.
func addRatios(cases []*runner.Case) {
	for _, c := range cases {
		at := slices.IndexFunc(cases, func(of *runner.Case) bool { return strings.HasSuffix(of.System, ownSQL) && of.Traffic == c.Traffic })
		if at < 0 {
			continue
		}
		for _, base := range cases[at].Samples {
			i := slices.IndexFunc(c.Samples, func(s runner.Sample) bool { return s.Round == base.Round })
			if i >= 0 && servers(base) > 0 {
				setRatios(&c.Samples[i], base)
			}
		}
	}
}

func setRatios(s *runner.Sample, base runner.Sample) {
	s.Set("rate_over_sql", s.Rate/base.Rate)
	s.Set("CPU_over_sql", servers(*s)/servers(base))
	if base.Extra[median] > 0 {
		s.Set("median_over_sql", s.P50/base.P50)
		s.Set("P99_over_sql", s.P99/base.P99)
	}
}
