package transfer

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/store"
)

// importReport is the command's output. Lines counts the applied rows, or in a dry run the valid ones.
type importReport struct {
	File       string    `json:"file"`
	Target     string    `json:"target,omitempty"`
	DryRun     bool      `json:"dry_run"`
	Lines      int64     `json:"lines"`
	Changed    int64     `json:"changed"`
	Unchanged  int64     `json:"unchanged"`
	Superseded int64     `json:"superseded"`
	Accepted   int64     `json:"accepted"`
	Skipped    int64     `json:"skipped"`
	Bad        []badLine `json:"bad_lines"`
	Through    int64     `json:"through_line"`
	Seconds    float64   `json:"seconds"`
	PerSecond  float64   `json:"lines_per_second"`

	// These count the rows that were read.
	Likes     int64               `json:"likes"`
	Unlikes   int64               `json:"unlikes"`
	ByCounter map[string]int64    `json:"likes_by_counter"`
	Contested int64               `json:"contested,omitzero"`
	FirstRows []map[string]string `json:"first_rows,omitempty"`

	Ignored           []string  `json:"ignored_columns"`
	Undated           int64     `json:"undated"`
	UndatedSuperseded int64     `json:"undated_superseded"`
	Zoneless          int64     `json:"without_zone"`
	Future            int64     `json:"future"`
	Latest            time.Time `json:"latest_liked_at,omitzero"`

	Kind       store.CatalogTable `json:"kind,omitzero"`
	Filtered   int64              `json:"filtered,omitzero"`
	Erased     int64              `json:"of_erased_users,omitzero"`
	Merged     int64              `json:"of_merged_items,omitzero"`
	NotWidened int64              `json:"not_widened,omitzero"`

	preview importer.Preview
}

type badLine struct {
	Line  int64  `json:"line"`
	Error string `json:"error"`

	place string
}

func newImportReport(o importOptions, target string, sum importer.Summary, found importer.Findings, took time.Duration) importReport {
	lines := sum.Applied()
	if o.DryRun {
		lines = sum.Lines
	}
	r := importReport{
		File: o.name(), Target: target, DryRun: o.DryRun, Lines: lines,
		Changed: sum.Changed, Unchanged: sum.Unchanged, Superseded: sum.Superseded, Accepted: sum.Accepted,
		Skipped: sum.Skipped, Through: sum.Through, Bad: []badLine{},
		Seconds: rounded(took), PerSecond: math.Round(float64(lines) / max(took.Seconds(), 1e-6)),
		Ignored: append([]string{}, found.Ignored...), Undated: found.Undated,
		Zoneless: found.Zoneless, Future: found.Future, Latest: found.Latest,
		Kind: o.Reading.Table, Filtered: found.Filtered, Erased: sum.Erased, Merged: sum.Merged, NotWidened: sum.NotWidened,
		Unlikes: found.Unlikes, ByCounter: map[string]int64{},
	}
	for counter, n := range found.Likes {
		r.Likes += n
		r.ByCounter[o.Reading.Types.Counters.Name(counter)] = n
	}
	if o.DryRun {
		r.preview = found.Preview
		r.FirstRows = firstRows(found.Preview)
	}
	for _, b := range sum.Bad {
		r.Bad = append(r.Bad, badLine{b.Line, b.Err.Error(), b.Place()})
	}
	return r
}

// rounded returns a duration in seconds, to the millisecond.
func rounded(d time.Duration) float64 { return math.Round(d.Seconds()*1000) / 1000 }

func (r importReport) print(w io.Writer, output cli.Output) error {
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(r)
	}

	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if _, err := io.WriteString(tw, r.table()); err != nil {
		return err
	}
	if err := tw.Flush(); err != nil {
		return err
	}

	for _, b := range r.Bad {
		if _, err := fmt.Fprintf(w, "  %s: %s\n", b.place, b.Error); err != nil {
			return err
		}
	}
	if more := r.Skipped - int64(len(r.Bad)); more > 0 {
		if _, err := fmt.Fprintf(w, "  and %d more\n", more); err != nil {
			return err
		}
	}

	if !r.DryRun {
		return nil
	}
	if err := printPreview(w, r.preview); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w, "nothing was applied: this was a dry run")
	return err
}

// printPreview prints the first rows as a table, without the fields that none of them has.
func printPreview(w io.Writer, p importer.Preview) error {
	if len(p.Rows) == 0 {
		return nil
	}
	table := make([][]string, 1+len(p.Rows))
	for column, name := range p.Fields {
		if !slices.ContainsFunc(p.Rows, func(row []string) bool { return row[column] != "" }) {
			continue
		}
		table[0] = append(table[0], name)
		for n, row := range p.Rows {
			table[n+1] = append(table[n+1], cmp.Or(row[column], "-"))
		}
	}

	if _, err := fmt.Fprintln(w, "\nthe first rows, as they were understood:"); err != nil {
		return err
	}
	return cli.PrintTable(w, table)
}

// firstRows converts a preview to JSON objects.
func firstRows(p importer.Preview) (objects []map[string]string) {
	for _, row := range p.Rows {
		object := map[string]string{}
		for column, name := range p.Fields {
			if row[column] != "" {
				object[name] = row[column]
			}
		}
		objects = append(objects, object)
	}
	return objects
}

// byCounter describes the likes of each counter, unless there are only plain ones.
func (r importReport) byCounter() string {
	if r.ByCounter["likes"] == r.Likes {
		return ""
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(r.ByCounter)) {
		parts = append(parts, fmt.Sprintf("%s %d", name, r.ByCounter[name]))
	}
	return "\t" + strings.Join(parts, ", ")
}

// table returns the numbers in tab-separated columns.
func (r importReport) table() string {
	text := "file\t" + r.File + "\n"
	if r.Target != "" {
		text += "into\t" + r.Target + "\n"
	}
	text += fmt.Sprintf("lines\t%d\n", r.Lines)
	if r.Likes+r.Unlikes > 0 {
		text += fmt.Sprintf("likes\t%d%s\nunlikes\t%d\n", r.Likes, r.byCounter(), r.Unlikes)
	}
	if !r.DryRun && r.Kind != "" {
		text += fmt.Sprintf("changed\t%d\t%s\nunchanged\t%d\n", r.Changed, r.Kind, r.Unchanged)
	} else if !r.DryRun {
		text += fmt.Sprintf("changed\t%d\n", r.Changed)
		text += fmt.Sprintf("unchanged\t%d\tnewer than what was stored, but the same state\n", r.Unchanged)
		text += fmt.Sprintf("superseded\t%d\trepeats of another line, not newer than what was stored, or of an erased user\n", r.Superseded)
		if r.Accepted > 0 {
			text += fmt.Sprintf("accepted\t%d\tdurable, applied soon\n", r.Accepted)
		}
	}
	if r.Filtered > 0 {
		text += fmt.Sprintf("filtered\t%d\tleft out by --where\n", r.Filtered)
	}
	if r.Undated > 0 {
		text += fmt.Sprintf("undated\t%d\twithout a liked_at: older than all others\n", r.Undated)
	}
	if r.Future > 0 {
		text += fmt.Sprintf("future\t%d\twith a liked_at in the future\n", r.Future)
	}
	text += fmt.Sprintf("skipped\t%d\tbad lines\n", r.Skipped)
	return text + fmt.Sprintf("seconds\t%.3f\t%.0f lines/s\n", r.Seconds, r.PerSecond)
}
