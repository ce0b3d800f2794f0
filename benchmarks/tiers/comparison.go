package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"likectl/benchmarks/harness/runner"
)

// siteTiers omits tier 5, because each of its regions works like tier 4.
var siteTiers = []int{1, 2, 3, 4}

// comparison runs the SQL service and the tiers on the large dataset. Its servers stay up through several parts, because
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

// comparisons returns a part for each load on the large dataset.
func (l *lab) comparisons() []part {
	c := &comparison{lab: l}
	d := l.dataset(large)
	var all []*contender
	for _, program := range l.programs() {
		all = append(all, c.tier(l.embeddedSite(d), program))
		for _, tier := range siteTiers {
			all = append(all, c.tier(l.site(tier, d), program))
		}
	}
	all = slices.Insert(all, 0, c.yardstick(d))
	return []part{
		c.part(all, mixed, "A like for every five feeds, at full load."),
		c.part(all, quietLike, "Likes over two connections."),
		c.part(all, feed, "Feeds at full load."),
		c.part(all, feedLikers, "Feeds with two latest likers for each item, at full load."),
		c.part(all, page, "Pages of 50 counts at full load."),
		c.part(all, like, "Likes at full load, until they are counted."),
		c.part(all, onlyViews, "Batches of ten views at full load, until they are counted."),
		c.part(all, space, "A like in Postgres with its indexes, after the runs above."),
	}
}

// programs returns the binaries to measure. The empty name stands for the lab's.
func (l *lab) programs() []string {
	if l.before == "" {
		return []string{""}
	}
	return []string{"", l.before}
}

// part returns the contenders' cases for a load.
func (c *comparison) part(all []*contender, load runner.Traffic, about string) part {
	p := part{name: compared(large, string(load)), about: about, comparison: c}
	for _, one := range all {
		if one.cases[load] == nil {
			continue
		}
		p.add(one.name, load, one, one.cases[load])
		added := p.cases[len(p.cases)-1]
		if c.only.MatchString(added.Name()) && !slices.Contains(c.chosen, one) {
			c.chosen = append(c.chosen, one)
		}
	}
	return p
}

func (c *comparison) yardstick(d *dataset) *contender {
	y := c.lab.yardstick(d)
	cases := map[runner.Traffic]measure{
		mixed: y.day(mixed), quietLike: y.day(quietLike), feed: y.reads(feed), feedLikers: y.reads(feedLikers), like: y.likes,
	}
	return &contender{comparison: c, name: compared(d.setup, ownSQL), users: &y.audience, up: y.up, down: y.down, cases: cases}
}

// tier returns a site's contender. If program is set, it runs that binary instead of the lab's.
func (c *comparison) tier(s *site, program string) *contender {
	name := s.useProgram(program)
	s.coldJava = true
	writing := func(run measure) measure {
		return func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			if err := s.warmJava(ctx, s.tier); err != nil {
				return runner.Sample{}, err
			}
			return run(ctx, d)
		}
	}
	cases := map[runner.Traffic]measure{
		mixed:     writing(s.day(mixed)),
		quietLike: writing(s.day(quietLike)),
		feed:      s.reads(feed),
		like:      writing(s.likeClosedLoop),
		onlyViews: writing(s.viewsAlone),
	}
	if program == "" {
		cases[feedLikers] = s.reads(feedLikers)
	}
	if s.tier <= 2 && !s.embedded {
		cases[page] = s.reads(page)
	}
	if s.tier == 1 && !s.embedded {
		cases[space] = s.likeBytes
	}
	return &contender{comparison: c, name: compared(s.setup, name), users: &s.audience, up: s.Enter, down: s.end, cases: cases}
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
	c.pause(ctx)
	return err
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
