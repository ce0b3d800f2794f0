package report

import (
	"fmt"
	"path/filepath"
	"slices"

	"likectl/benchmarks/result"
)

// Entry is one subject of a report: a search, or a single run.
type Entry struct {
	// Name differs from the names of the report's other entries.
	Name string
	// Search has one run if Single is set.
	result.Search
	Single bool

	file string
}

// Read returns the searches and single runs in some files.
func Read(paths []string) (entries []Entry, err error) {
	for _, path := range paths {
		runs, err := result.Read(path)
		if err != nil {
			return nil, err
		}
		for _, e := range split(runs) {
			e.Name = e.Runs[0].Target.Name()
			e.file = filepath.Base(path)
			entries = append(entries, e)
		}
	}
	qualify(entries, func(i int) string { return entries[i].Runs[0].Workload.Name })
	qualify(entries, func(i int) string { return entries[i].file })
	qualify(entries, func(i int) string { return fmt.Sprint("no. ", i+1) })
	return entries, nil
}

// split divides the runs of one file into entries.
func split(runs []result.Run) (entries []Entry) {
	if search, ok := result.AssumeSearch(runs); ok {
		return []Entry{{Search: search}}
	}
	for i, r := range runs {
		single := r.Search.IsZero()
		if single || i == 0 || !r.Search.Equal(runs[i-1].Search) {
			entries = append(entries, Entry{Single: single})
		}
		last := &entries[len(entries)-1]
		last.Runs = append(last.Runs, r)
	}
	return entries
}

// qualify adds a detail to the names that are shared by entries that differ in it.
func qualify(entries []Entry, detail func(i int) string) {
	before := slices.Clone(entries)
	for i := range entries {
		for j := range entries {
			if before[i].Name == before[j].Name && detail(i) != detail(j) {
				entries[i].Name += ", " + detail(i)
				break
			}
		}
	}
}

func (e Entry) headline() string {
	if e.Single {
		return e.Runs[0].Headline(e.Name)
	}
	return e.Headline(e.Name)
}

func (e Entry) verdict() []result.Fact {
	if e.Single {
		return e.Runs[0].Verdict()
	}
	return e.Verdict()
}

func (e Entry) text() string {
	if e.Single {
		return e.Runs[0].Measurements(e.Name) + e.Runs[0].Conclusion()
	}
	return e.Text(e.Name)
}

// The levels of a verdict, as the page's style sheet names them.
const (
	levelNeutral = "neutral"
	levelOK      = "ok"
	levelWarning = "warning"
	levelUrgent  = "urgent"
)

func (e Entry) level() string {
	held, _ := e.Knee()
	switch {
	case held == nil || e.Miscounted():
		return levelUrgent
	case len(e.Warnings()) > 0 && !e.Single:
		return levelWarning
	default:
		return levelOK
	}
}

func allRuns(entries []Entry) (runs []result.Run) {
	for _, e := range entries {
		runs = append(runs, e.Runs...)
	}
	return runs
}
