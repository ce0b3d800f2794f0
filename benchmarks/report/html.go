package report

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"

	"likectl/benchmarks/result"
)

//go:embed report.html
var pageTemplate string

// page is what report.html shows, from the top.
type page struct {
	Headline, Level string
	About           string
	Verdict         []result.Fact
	// Tiles set several entries side by side.
	Tiles      []tile
	Plot       drawing
	TableTitle string
	Table      table
	Sections   []section
}

type tile struct{ Name, Level, Figure, Unit string }

type table struct {
	Header []string
	Rows   []row
}

type row struct {
	Cells []string
	// Level colors the last cell, and Marked highlights the row.
	Level  string
	Marked bool
}

// section holds the details of one entry.
type section struct {
	Name  string
	Facts []result.Fact
	Runs  []runDetails
}

type runDetails struct {
	Title, Outcome, Level string
	Table                 table
	Facts                 []result.Fact
	Plots                 []drawing
}

// htmlPage writes a self-contained page.
func htmlPage(out io.Writer, entries []Entry) error {
	p := overview(entries)
	p.Verdict = append(p.Verdict, substitutesNote(entries)...)
	first := &entries[0].Runs[0]
	p.About = first.Started.Format("2 Jan 2006") + " · workload " + first.Workload.Name
	if slices.ContainsFunc(entries, func(e Entry) bool { return e.Runs[0].Workload.Name != first.Workload.Name }) {
		p.About += " and others"
	}
	plot, err := mainChart(entries)
	if err != nil {
		return err
	}
	p.Plot = plot.draw()
	for _, e := range entries {
		p.Sections = append(p.Sections, details(e, len(entries) > 1))
	}
	t, err := template.New("report").Parse(pageTemplate)
	if err != nil {
		return err
	}
	return t.Execute(out, p)
}

// overview returns a page's verdict and table.
func overview(entries []Entry) page {
	if len(entries) > 1 {
		return sideBySide(entries)
	}
	e := entries[0]
	p := page{Headline: e.headline(), Level: e.level(), Verdict: e.verdict()}
	if e.Single {
		if r := &e.Runs[0]; !r.Held() {
			p.Headline = fmt.Sprintf("%s did not hold %s requests/s: %s", e.Name, result.Rate(cmp.Or(r.Wanted, r.Achieved)), r.Outcome())
		}
		p.TableTitle = "Requests"
		p.Table = newTable(e.Runs[0].Table())
		return p
	}
	p.TableTitle = "Rates tried"
	p.Table = newTable(e.Table())
	const rates = 2 // the columns before the latencies
	for i, l := range e.Runs[0].Latencies() {
		p.Table.Header[rates+i] = l.Subject()
	}
	held, _ := e.Knee()
	for i, r := range e.Steps() {
		p.Table.Rows[i].Level = runLevel(r)
		p.Table.Rows[i].Marked = r == held
	}
	return p
}

func newTable(cells [][]string) table {
	t := table{Header: cells[0]}
	for _, c := range cells[1:] {
		t.Rows = append(t.Rows, row{Cells: c})
	}
	return t
}

func runLevel(r *result.Run) string {
	if r.Held() {
		return levelOK
	}
	return levelUrgent
}

// knee returns the highest rate that held in a search, or 0.
func knee(e Entry) float64 {
	held, _ := e.Knee()
	if held == nil {
		return 0
	}
	return held.Wanted
}

// details returns an entry's set-up and runs. Among others, it also has its limit there.
func details(e Entry, amongOthers bool) section {
	s := section{Name: e.Name}
	first := &e.Runs[0]
	if amongOthers && len(first.Limits) > 0 {
		s.Facts = []result.Fact{{Label: "Limit", Text: e.Limit()}}
	}
	if e.Single {
		s.Facts = append(s.Facts, first.Facts()...)
	} else {
		s.Facts = append(s.Facts, e.Facts()...)
	}
	s.Facts = append(s.Facts,
		result.Fact{Label: "Server", Text: first.Target.URL},
		result.Fact{Label: "Sent from", Text: fmt.Sprintf("%s; likectl %s", first.Machine, strings.TrimSuffix(first.Target.Version, " unknown"))},
		result.Fact{Label: "Started", Text: first.Started.Format("2 Jan 2006, 15:04 MST")},
	)
	for i := range e.Runs {
		s.Runs = append(s.Runs, detailsOfRun(&e.Runs[i], i+1))
	}
	return s
}

func detailsOfRun(r *result.Run, number int) runDetails {
	d := runDetails{
		Title:   fmt.Sprintf("Run %d at %s/s", number, result.Rate(cmp.Or(r.Wanted, r.Achieved))),
		Outcome: r.Outcome(),
		Level:   runLevel(r),
		Table:   newTable(r.Table()),
		Facts:   append(r.Facts(), r.Verdict()...),
	}
	for _, c := range overTime(r) {
		d.Plots = append(d.Plots, c.draw())
	}
	return d
}
