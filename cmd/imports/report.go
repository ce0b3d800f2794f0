package imports

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strings"
	"text/tabwriter"
	"time"

	"likectl/cmd/cli"
	"likectl/pkg/ingest"
	"likectl/pkg/store/bulk"
	"likectl/pkg/usage"
)

// report is the command's output. Lines counts the applied rows, or in a dry run the valid ones.
type report struct {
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

	Ignored           []string  `json:"ignored_columns"`
	Undated           int64     `json:"undated"`
	UndatedSuperseded int64     `json:"undated_superseded"`
	Zoneless          int64     `json:"without_zone"`
	Future            int64     `json:"future"`
	Latest            time.Time `json:"latest_liked_at,omitzero"`

	Kind     bulk.Table `json:"kind,omitzero"`
	Filtered int64      `json:"filtered,omitzero"`
	Erased   int64      `json:"of_erased_users,omitzero"`
	Merged   int64      `json:"of_merged_items,omitzero"`
}

type badLine struct {
	Line  int64  `json:"line"`
	Error string `json:"error"`

	place string
}

func newReport(o Options, target string, sum ingest.Summary, found ingest.Findings, took time.Duration) report {
	lines := sum.Applied()
	if o.DryRun {
		lines = sum.Lines
	}
	r := report{
		File: o.name(), Target: target, DryRun: o.DryRun, Lines: lines,
		Changed: sum.Changed, Unchanged: sum.Unchanged, Superseded: sum.Superseded, Accepted: sum.Accepted,
		Skipped: sum.Skipped, Through: sum.Through, Bad: []badLine{},
		Seconds: math.Round(took.Seconds()*1000) / 1000, PerSecond: math.Round(float64(lines) / max(took.Seconds(), 1e-6)),
		Ignored: append([]string{}, found.Ignored...), Undated: found.Undated,
		Zoneless: found.Zoneless, Future: found.Future, Latest: found.Latest,
		Kind: o.Reading.Table, Filtered: found.Filtered, Erased: sum.Erased, Merged: sum.Merged,
	}
	for _, b := range sum.Bad {
		r.Bad = append(r.Bad, badLine{b.Line, b.Err.Error(), b.Place()})
	}
	return r
}

func (r report) print(w io.Writer, output cli.Output) error {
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

	if r.UndatedSuperseded > 0 {
		text := fmt.Sprintf("%s without a liked_at changed nothing, which is normal when a file is imported again or names erased users. "+
			"Such rows have no order among files: if this file is newer than what the store has, add --default-time now.",
			cli.Count(r.UndatedSuperseded, "row"))
		_, err := io.WriteString(w, cli.Paragraph("", text))
		return err
	}
	if r.DryRun {
		_, err := fmt.Fprintln(w, "nothing was applied: this was a dry run")
		return err
	}
	return nil
}

// table returns the numbers in tab-separated columns.
func (r report) table() string {
	text := "file\t" + r.File + "\n"
	if r.Target != "" {
		text += "into\t" + r.Target + "\n"
	}
	text += fmt.Sprintf("lines\t%d\n", r.Lines)
	if !r.DryRun && r.Kind != "" {
		text += fmt.Sprintf("changed\t%d\t%s\nunchanged\t%d\n", r.Changed, r.Kind, r.Unchanged)
	} else if !r.DryRun {
		text += fmt.Sprintf("changed\t%d\n", r.Changed)
		text += fmt.Sprintf("unchanged\t%d\tnewer than what was stored, but the same state\n", r.Unchanged)
		text += fmt.Sprintf("superseded\t%d\tnot newer than what was stored or than another line, or of an erased user\n", r.Superseded)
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

func ignoredAdvice(table bulk.Table) string {
	switch table {
	case "":
		return "if one of them holds the time or tells likes from unlikes, add --columns liked_at=COLUMN or action=COLUMN, " +
			"where true and 1 mean like unless --map says otherwise"
	case bulk.Items:
		return "a new item is public, live and without an owner unless --columns names its visibility, state and owner_id"
	default:
		return "if one of them marks removed rows, add --columns action=COLUMN and translate its values with --map"
	}
}

// notices returns the notes and warnings to print after an import. They tell the user what was skipped, and what was
// assumed about the input, such as its time zone.
func notices(o Options, sum ingest.Summary, reader *ingest.Reader) string {
	found := reader.Findings()
	var b strings.Builder

	// The header and the columns.
	if found.AboveHeader > 0 {
		fmt.Fprintf(&b, "note: skipped %s above the header\n", cli.Count(int64(found.AboveHeader), "line"))
	}
	if len(found.Ignored) > 0 {
		fmt.Fprintf(&b, "note: ignored the columns %q; %s; --where COLUMN=VALUE imports only some rows\n", found.Ignored, ignoredAdvice(o.Reading.Table))
	}
	if found.DoubtfulHeader != "" {
		fmt.Fprintf(&b, "note: took %q as the header; if it is a row, import again with --no-header\n", found.DoubtfulHeader)
	}
	b.WriteString(catalogNotices(o, sum, found))

	// Ids that look wrong.
	if mangled := reader.Mangled(); mangled.N > 0 {
		fmt.Fprintf(&b, "warning: %s may have been damaged by the export, such as %q; ids are taken as they are written, "+
			"so export the column again as text, or leave out missing ids with --where COLUMN!=\n", cli.Count(mangled.N, "id"), mangled.First)
	}
	if found.Lists.N > 0 {
		fmt.Fprintf(&b, "warning: %s may hold a list of ids, such as %q; a cell is taken as one id, "+
			"so export one row for each entry\n", cli.Count(found.Lists.N, "cell"), found.Lists.First)
	}
	if found.SumItem != "" {
		fmt.Fprintf(&b, "warning: %q in %s seems to be the sum of the other rows, but counts as an item; leave it out with --where %s; "+
			"once it is imported, a count of 0 removes it\n", found.SumItem, reader.Place(found.SumLine), usage.Quoted("COLUMN!="+found.SumItem))
	}

	// Rows that were left out or changed.
	if found.Filtered > 0 && sum.Lines+sum.Skipped == 0 {
		b.WriteString("warning: --where left out every row\n")
	}
	if sum.Erased > 0 && o.Reading.Table == bulk.Items {
		fmt.Fprintf(&b, "note: the owner of %s is erased or merged; a stored item stays with the user who got it in a merge, "+
			"and any other is stored without an owner, so that no owner's blocks apply to it\n", cli.Count(sum.Erased, "item"))
	} else if sum.Erased > 0 {
		fmt.Fprintf(&b, "note: left out %s of erased users; for a user whom an earlier release merged, import them under the new id\n", cli.Count(sum.Erased, "row"))
	}
	if sum.Merged > 0 {
		fmt.Fprintf(&b, "note: kept %s deleted; PUT /v1/items restores one\n", cli.Count(sum.Merged, "merged item"))
	}

	// Times.
	if found.Zoneless > 0 && o.Reading.Zone == nil {
		fmt.Fprintf(&b, "note: read %s without a zone as UTC; --timezone ZONE says otherwise\n", cli.Count(found.Zoneless, "time"))
	}
	if found.Future > 0 {
		fmt.Fprintf(&b, "warning: liked_at is in the future in %s; such a row wins over every imported row with an earlier time, "+
			"but not over a user's own like or unlike\n", cli.Count(found.Future, "row"))
	}
	return b.String()
}

// wrapNotices fits lines that begin with "note: " or "warning: " to the screen.
func wrapNotices(lines string) string {
	var b strings.Builder
	for line := range strings.Lines(lines) {
		kind, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		b.WriteString(cli.Paragraph(kind+" ", text))
	}
	return b.String()
}

// catalogNotices names the rows that delete an item, or that may leave something visible.
func catalogNotices(o Options, sum ingest.Summary, found ingest.Findings) string {
	var b strings.Builder
	if found.Deleted > 0 {
		fmt.Fprintf(&b, "note: the input marks %d of %s as deleted\n", found.Deleted, cli.Count(sum.Lines, "item"))
	}
	if found.WithoutVisibility > 0 {
		fmt.Fprintf(&b, "warning: no visibility in %s; a new item is then public, and a stored one keeps its visibility; "+
			"to change that, add --map visibility:=private, or without such a column --set visibility=private\n", cli.Count(found.WithoutVisibility, "row"))
	}
	if mangled := found.MangledTopics; mangled.N > 0 {
		fmt.Fprintf(&b, "warning: %s may have been damaged by the export, such as %q; a topic is one text and is taken as it is written, "+
			"so export the column again as text\n", cli.Count(mangled.N, "topic"), mangled.First)
	}
	if found.SeveralTopics > 0 {
		fmt.Fprintf(&b, "note: the input has several topics for %s; an item has one topic, so its last row wins\n", cli.Count(found.SeveralTopics, "item"))
	}
	if left := sum.Skipped + found.Filtered + found.Comments; left > 0 && leftOut[o.Reading.Table] != "" {
		fmt.Fprintf(&b, "warning: left out %s (%d bad, %d by --where, %d as # comments); %s\n",
			cli.Count(left, "line"), sum.Skipped, found.Filtered, found.Comments, leftOut[o.Reading.Table])
	}
	return b.String()
}

// leftOut says what a row that is not imported exposes.
var leftOut = map[bulk.Table]string{
	bulk.Items:  "an item without a row is public unless items.registered is set",
	bulk.Blocks: "a block that is not imported hides nothing",
}
