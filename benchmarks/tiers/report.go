package main

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"likectl/benchmarks/runner"
)

// command returns a command that repeats this run. It leaves out the flags that name local files.
func command() string {
	text := "go run ./benchmarks/tiers"
	flag.Visit(func(f *flag.Flag) {
		switch f.Name {
		case "only":
			text += fmt.Sprintf(" -only '%s'", f.Value)
		case "redis-cluster":
			text += " -redis-cluster"
		case "before":
			text += " -before EARLIER_BINARY"
		case "length", "rounds", "scale", "quota", "java-warmup", "visit-rate":
			text += fmt.Sprintf(" -%s %s", f.Name, f.Value)
		}
	})
	return text
}

// markdown renders the report: the verdict on each goal, and a table for each part.
func (r *results) markdown(o options) string {
	text := r.Head("The tiers beside each other") + "Counts equalled what was acknowledged whenever a system was stopped. Each ratio is from one run.\n\n    " +
		strings.Join(r.Commands, "\n    ") + "\n" + r.Verdicts()
	for _, p := range newLab(o).parts() {
		var cases []*runner.Case
		rounds := 0
		for _, c := range r.Cases {
			if slices.ContainsFunc(p.cases, func(of *runner.Case) bool { return of.Name() == c.Name() }) {
				cases, rounds = append(cases, c), max(rounds, len(c.Samples))
			}
		}
		if slices.SortStableFunc(cases, bySystem); len(cases) > 0 {
			text += fmt.Sprintf("\n## %s\n\n%s\n\nRounds: %d. Medians; rates in likes or items, CPU in microseconds for each.\n\n%s",
				strings.ToUpper(p.name[:1])+p.name[1:], p.about, rounds, table(cases))
		}
	}
	return text
}

func bySystem(a, b *runner.Case) int { return strings.Compare(a.System, b.System) }

// column describes one column of a result table.
type column struct {
	title string
	of    runner.Measure
}

// table returns a Markdown table with a row for each case. It omits columns for which no case has a value.
func table(cases []*runner.Case) string {
	columns := []column{{"per s", runner.Rate}, {"P99 ms", runner.P99}}
	for _, name := range processes {
		columns = append(columns, column{name, runner.CPU(name)})
	}
	columns = append(columns, column{"all servers", servers}, column{"generator", runner.CPU(runner.Own)})
	extras := map[string]float64{}
	for _, c := range cases {
		for _, s := range c.Samples {
			maps.Copy(extras, s.Extra)
		}
	}
	columns = slices.DeleteFunc(columns, func(col column) bool {
		return !slices.ContainsFunc(cases, func(c *runner.Case) bool { return c.Median(col.of) != 0 })
	})
	for _, name := range slices.Sorted(maps.Keys(extras)) {
		columns = append(columns, column{name, runner.Extra(name)})
	}
	text := "| |"
	for _, col := range columns {
		text += " " + col.title + " |"
	}
	text += "\n|---|" + strings.Repeat("--:|", len(columns)) + "\n"
	for _, c := range cases {
		text += "| " + c.Name() + " |"
		for _, col := range columns {
			cell := runner.Optional(c.Median(col.of))
			if len(c.Samples) == 0 {
				cell = "missing"
			} else if _, measured := c.Samples[0].Extra[col.title]; measured && cell == "" {
				cell = "0"
			}
			text += " " + cell + " |"
		}
		text += "\n"
	}
	return text
}
