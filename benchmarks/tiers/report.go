package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"likectl/benchmarks/runner"
)

// markdown renders the report: the verdict on each goal, and a table for each part.
func markdown(r *runner.Report, parts []part, o options) string {
	command := "go run ./benchmarks/tiers"
	for _, arg := range os.Args[1:] {
		if strings.ContainsAny(arg, " |()[]*^$") {
			arg = "'" + arg + "'"
		}
		command += " " + arg
	}
	text := r.Head("The tiers beside each other") + "Counts equalled edges, and edges what was acknowledged, whenever a system was stopped.\n\n    " + command + "\n" + r.Verdicts()
	for _, p := range parts {
		text += fmt.Sprintf("\n## %s\n\n%s\n\nRounds: %d. Medians; rates in likes or items, CPU in microseconds for each.\n\n%s",
			strings.ToUpper(p.name[:1])+p.name[1:], p.about, min(p.rounds, o.rounds), table(slices.SortedStableFunc(slices.Values(p.cases), bySystem)))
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
