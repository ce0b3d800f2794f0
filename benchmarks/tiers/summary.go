package main

import (
	"fmt"
	"slices"
	"strings"

	"likectl/benchmarks/runner"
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
	{"In a burst: likes that fail, %", burst, runner.Extra(failedLikesPercent), true},
	{"In a burst: P99 of a feed, ms", burst, runner.P99, true},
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

// series returns a system's value of a figure in each round that has one.
func (s summary) series(system string, f figure) []float64 {
	c := find(s.cases, compared(steps, system), f.load)
	if c == nil {
		return nil
	}
	return c.Series(f.of)
}

// markdown returns one section with the medians of the rounds, and one with their ranges.
func (s summary) markdown() string {
	medians := s.table(func(values []float64) string {
		center, _, _ := runner.Summary(values)
		return runner.Digits(center)
	})
	ranges := s.table(func(values []float64) string {
		return runner.Digits(slices.Min(values)) + " to " + runner.Digits(slices.Max(values))
	})
	return fmt.Sprintf("\n## What each step buys\n\n%s\n## The ranges of the rounds\n\n%s", medians, ranges)
}

func (s summary) table(cell func(values []float64) string) string {
	text := "| |"
	for _, system := range s.systems {
		text += " " + heading(system) + " |"
	}
	text += "\n|---|" + strings.Repeat("--:|", len(s.systems)) + "\n"

	for _, f := range figures {
		text += "| " + f.title + " |"
		for _, system := range s.systems {
			shown := "missing"
			if values := s.series(system, f); len(values) > 0 {
				shown = cell(values)
			}
			text += " " + shown + " |"
		}
		text += "\n"
	}
	return text
}

// heading returns a system's name as the manual writes it.
func heading(system string) string {
	if system == ownSQL {
		return "SQL service"
	}
	return capitalized(system)
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
