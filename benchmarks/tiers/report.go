package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"likectl/benchmarks/harness/runner"
)

// results is a report with the command that made it.
type results struct {
	runner.Report

	Command string `json:"command"`
	parts   []part
}

// publish prints the report, and saves it as the flags say.
func (r *results) publish(o options) error {
	text := r.markdown()
	_, err := os.Stdout.WriteString(text)
	if o.out != "" {
		err = errors.Join(err, runner.Store(o.out, text, r))
	}
	if s := summarize(r.Cases); o.out != "" && len(s.systems) > 0 {
		err = errors.Join(err, s.plot(o.out+".png"))
	}
	if o.costs != "" {
		err = errors.Join(err, updateCosts(o.costs, r.Cases))
	}
	return err
}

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
			text += " -before FILE"
		case "length", "rounds", "scale", "java-warmup", "visit-rate":
			text += fmt.Sprintf(" -%s %s", f.Name, f.Value)
		}
	})
	return text
}

// markdown renders the report, with a table for each part.
func (r *results) markdown() string {
	text := r.Head("The tiers beside the SQL service")
	text += "Figures are medians of the rounds. A column that names a process has its CPU time for a request, in microseconds.\n"
	text += "That of the SQL service is listed under likectl. [The method](../README.md) explains the cases.\n"
	text += "\n    " + r.Command + "\n"
	if s := summarize(r.Cases); len(s.systems) > 0 {
		text += s.markdown()
	}
	for _, p := range r.parts {
		text += fmt.Sprintf("\n## %s\n\n%s\n\n%s", capitalized(p.name), p.about, table(p.cases))
	}
	return text + r.Missing()
}

// column describes one column of a result table.
type column struct {
	title string
	of    runner.Measure
}

// table returns a Markdown table with a row for each case. It omits columns for which no case has a value.
func table(cases []*runner.Case) string {
	columns := columnsOf(cases)
	titles := make([]string, 0, len(columns))
	for _, col := range columns {
		titles = append(titles, col.title)
	}
	text := tableHead(titles)

	for _, c := range cases {
		cells := make([]string, 0, len(columns))
		for _, col := range columns {
			cell := runner.Optional(c.Median(col.of))
			if len(c.Samples) == 0 {
				cell = "missing"
			} else if _, measured := c.Samples[0].Extra[col.title]; measured && cell == "" {
				cell = "0"
			}
			cells = append(cells, cell)
		}
		text += tableRow(c.Name(), cells)
	}
	return text
}

// tableHead starts a Markdown table with a column for the names of the rows, and a right-aligned one for each title.
func tableHead(titles []string) string {
	return "| |" + tableCells(titles) + "\n|---|" + strings.Repeat("--:|", len(titles)) + "\n"
}

func tableRow(name string, cells []string) string {
	return "| " + name + " |" + tableCells(cells) + "\n"
}

func tableCells(cells []string) (text string) {
	for _, cell := range cells {
		text += " " + cell + " |"
	}
	return text
}

// columnsOf returns the usual columns for which a case has a value, and then one for each key of Sample.Extra.
func columnsOf(cases []*runner.Case) []column {
	columns := []column{{"per s", runner.Rate}, {"P99 ms", runner.P99}}
	for _, name := range processes {
		columns = append(columns, column{name, runner.CPU(name)})
	}
	columns = append(columns, column{"all servers", servers}, column{"generator", runner.CPU(runner.Own)})
	columns = slices.DeleteFunc(columns, func(col column) bool {
		return !slices.ContainsFunc(cases, func(c *runner.Case) bool { return c.Median(col.of) != 0 })
	})

	extras := map[string]float64{}
	for _, c := range cases {
		for _, s := range c.Samples {
			maps.Copy(extras, s.Extra)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(extras)) {
		columns = append(columns, column{name, runner.Extra(name)})
	}
	return columns
}
