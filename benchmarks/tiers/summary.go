package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"likectl/benchmarks/harness/runner"
)

// figure is one row of the summary.
type figure struct {
	title string
	load  runner.Traffic
	of    runner.Measure
	// plotted gives the figure a panel in the plot.
	plotted bool
}

var figures = []figure{
	{"Likes a second on one viral item", viralLikes, runner.Rate, true},
	{"Likes a second on many items", likesOn(stepDisk), runner.Rate, true},
	{"Likes a second if the disks are no limit", unlimitedLikes, runner.Rate, true},
	{"Median of a feed, ms", feedsOn(stepDisk), runner.Extra(median), false},
	{"P99 of a feed, ms", feedsOn(stepDisk), runner.P99, true},
	{"In a burst: P99 of a like, ms", burst, runner.Extra(likeP99), true},
	{"In a burst: P99 of a feed, ms", burst, runner.P99, true},
	{"In a burst: median feed of the worst second, ms", burst, runner.Extra(worstSecond), false},
	{"In a burst: likes that fail, %", burst, runner.Extra(failedLikesPercent), false},
	{"In a burst: feeds that fail, %", burst, runner.Extra(failedFeedsPercent), false},
	{"In a burst: feeds without own likes, %", burst, runner.Extra(countsOnlyFeedsPercent), false},
}

// summary holds the cases of the part "steps", for a table and a plot with the systems side by side.
type summary struct {
	cases   []*runner.Case
	systems []string
}

func summarize(cases []*runner.Case) summary {
	s := summary{cases: cases}
	for _, c := range cases {
		system, isStep := strings.CutPrefix(c.System, compared(steps, ""))
		if isStep && !slices.Contains(s.systems, system) {
			s.systems = append(s.systems, system)
		}
	}
	return s
}

// measured returns the case that has a system's figure, or nil if no round has measured it.
func (s summary) measured(system string, f figure) *runner.Case {
	c := find(s.cases, compared(steps, system), f.load)
	if c == nil || len(c.Samples) == 0 {
		return nil
	}
	return c
}

// markdown returns one section with the medians of the rounds, and one with their ranges.
func (s summary) markdown() string {
	medians := s.table(func(c *runner.Case, of runner.Measure) string {
		return rounded(c.Median(of))
	})
	ranges := s.table(func(c *runner.Case, of runner.Measure) string {
		values := c.Series(of)
		return rounded(slices.Min(values)) + " to " + rounded(slices.Max(values))
	})
	return fmt.Sprintf("\n## What each step buys\n\n%s\n## The ranges of the rounds\n\n%s", medians, ranges)
}

func (s summary) table(cell func(*runner.Case, runner.Measure) string) string {
	titles := make([]string, 0, len(s.systems))
	for _, system := range s.systems {
		titles = append(titles, heading(system))
	}
	text := tableHead(titles)

	for _, f := range figures {
		cells := make([]string, 0, len(s.systems))
		for _, system := range s.systems {
			shown := "missing"
			if c := s.measured(system, f); c != nil {
				shown = cell(c, f.of)
			}
			cells = append(cells, shown)
		}
		text += tableRow(f.title, cells)
	}
	return text
}

// rounded formats a figure with two significant digits, since the rounds differ by a tenth or more.
func rounded(v float64) string {
	short, _ := strconv.ParseFloat(fmt.Sprintf("%.2g", v), 64) // it parses its own output
	return runner.Digits(short)
}

// heading returns a system's name as the manual writes it.
func heading(system string) string {
	if system == ownSQL {
		return "SQL service"
	}
	return capitalized(system)
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
