package transfer

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/pkg/jobs/importer"
)

// comparisonReport is the output of --compare. It describes the state before any repair.
type comparisonReport struct {
	File     string    `json:"file"`
	Target   string    `json:"target"`
	Agree    bool      `json:"agree"`
	Until    time.Time `json:"compared_until"`
	Scopes   []scope   `json:"compared"`
	Lines    int64     `json:"lines"`
	Filtered int64     `json:"filtered"`
	Skipped  int64     `json:"skipped"`

	Equal       int64      `json:"equal"`
	OnlySource  difference `json:"only_in_source"`
	OnlyLikectl difference `json:"only_in_likectl"`
	OtherTime   difference `json:"with_other_time"`
	Newer       int64      `json:"newer_than_source"`
	Erased      int64      `json:"of_erased_users"`
	Deleted     int64      `json:"of_deleted_items"`

	Repair  *repairReport `json:"repair,omitempty"`
	Seconds float64       `json:"seconds"`
}

type scope struct {
	Counter  string `json:"counter"`
	ItemType string `json:"item_type"`
}

type difference struct {
	Count    int64     `json:"count"`
	Examples []example `json:"examples"`
}

type example struct {
	User     string    `json:"user_id"`
	ItemType string    `json:"item_type"`
	Item     string    `json:"item_id"`
	Counter  string    `json:"counter"`
	LikedAt  time.Time `json:"liked_at,omitzero"`
	// StoredAt is set for a like with another time.
	StoredAt time.Time `json:"liked_at_in_likectl,omitzero"`
}

// maxExamples is the number of examples in a [difference].
const maxExamples = 10

// repairReport counts the writes of a repair. Done is false in a dry run, and if the repair was refused.
type repairReport struct {
	Done       bool  `json:"done"`
	Likes      int64 `json:"likes"`
	Unlikes    int64 `json:"unlikes"`
	Times      int64 `json:"times"`
	LateClicks int64 `json:"clicks_newer_than_all_rows"`
	Superseded int64 `json:"superseded"`
	Protected  int64 `json:"left_out"`
}

func (c *comparison) newReport(read importer.Summary) *comparisonReport {
	none := difference{Examples: []example{}}
	r := &comparisonReport{
		File: c.name(), Target: c.service.Name, Until: c.snapshot.Complete.UTC().Truncate(time.Millisecond),
		Lines: read.Lines, Filtered: c.reader.Findings().Filtered, Skipped: read.Skipped,
		OnlySource: none, OnlyLikectl: none, OtherTime: none,
	}
	for _, s := range c.work.Scopes() {
		r.Scopes = append(r.Scopes, scope(s))
	}
	if c.Repair {
		r.Repair = new(repairReport)
	}
	return r
}

func (r *comparisonReport) addDifference(d importer.Difference) {
	e := example{User: d.User, ItemType: d.ItemType, Item: d.Item, Counter: d.Counter, LikedAt: d.SourceTime}
	switch d.Mismatch {
	case importer.OnlyInSource:
		r.OnlySource.add(e)
	case importer.OnlyInStore:
		e.LikedAt = d.StoredTime
		r.OnlyLikectl.add(e)
	case importer.OtherTime:
		e.StoredAt = d.StoredTime
		r.OtherTime.add(e)
	}
}

func (d *difference) add(e example) {
	d.Count++
	if len(d.Examples) < maxExamples {
		d.Examples = append(d.Examples, e)
	}
}

func (r *comparisonReport) differences() int64 {
	return r.OnlySource.Count + r.OnlyLikectl.Count + r.OtherTime.Count
}

func (r *comparisonReport) addOutcome(o importer.Outcome) {
	r.Agree = r.differences() == 0
	r.Equal = o.Equal
	r.Newer = o.Newer
	r.Erased = o.Erased
	r.Deleted = o.Deleted
	if r.Repair != nil {
		*r.Repair = repairReport{
			Likes: o.Repairs[importer.OnlyInSource], Unlikes: o.Repairs[importer.OnlyInStore], Times: o.Repairs[importer.OtherTime],
			LateClicks: o.LateClicks, Protected: o.Protected,
		}
	}
}

func (r *comparisonReport) print(w io.Writer, output cli.Output) error {
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(r)
	}

	var text strings.Builder
	_ = cli.PrintTable(&text, r.table()) // a builder does not fail
	r.OnlySource.print(&text, "only in the source")
	r.OnlyLikectl.print(&text, "only in likectl")
	r.OtherTime.print(&text, "with another time")
	text.WriteString("\n" + r.conclusion())
	_, err := io.WriteString(w, strings.TrimRight(text.String(), "\n")+"\n")
	return err
}

func (r *comparisonReport) table() [][]string {
	scopes := make([]string, len(r.Scopes))
	for i, s := range r.Scopes {
		scopes[i] = s.Counter + " of " + s.ItemType
	}
	rows := [][]string{
		{"source", r.File},
		{"likectl", r.Target},
		{"compared", strings.Join(scopes, ", ")},
		{"lines", fmt.Sprint(r.Lines)},
		{"equal", fmt.Sprint(r.Equal)},
		{"only in the source", fmt.Sprint(r.OnlySource.Count)},
		{"only in likectl", fmt.Sprint(r.OnlyLikectl.Count)},
		{"with another time", fmt.Sprint(r.OtherTime.Count)},
	}
	addUnlessZero := func(name string, n int64, meaning string) {
		if n > 0 {
			rows = append(rows, []string{name, fmt.Sprintf("%d, %s", n, meaning)})
		}
	}
	addUnlessZero("newer", r.Newer, "changed in likectl after "+r.Until.Format(time.RFC3339)+", and not compared")
	addUnlessZero("erased", r.Erased, "of users whom likectl has erased")
	addUnlessZero("deleted", r.Deleted, "of items that likectl has deleted, and not compared")
	addUnlessZero("filtered", r.Filtered, "left out by --where")
	addUnlessZero("skipped", r.Skipped, "bad lines")
	return append(rows, []string{"seconds", fmt.Sprintf("%.3f", r.Seconds)})
}

func (d difference) print(text *strings.Builder, title string) {
	if d.Count == 0 {
		return
	}
	rows := [][]string{{"user_id", "item_type", "item_id", "counter", "liked_at"}}
	for _, e := range d.Examples {
		at := formatTime(e.LikedAt, time.RFC3339, "-")
		if !e.StoredAt.IsZero() {
			at += ", in likectl " + e.StoredAt.Format(time.RFC3339)
		}
		rows = append(rows, []string{e.User, e.ItemType, e.Item, e.Counter, at})
	}

	fmt.Fprintf(text, "\n%s:\n", title)
	_ = cli.PrintTable(text, rows) // a builder does not fail
	if more := d.Count - int64(len(d.Examples)); more > 0 {
		fmt.Fprintf(text, "and %d more; --differences FILE lists all\n", more)
	}
}

func (r *comparisonReport) conclusion() string {
	switch {
	case r.Agree:
		return "likectl agrees with the source"
	case r.Repair == nil:
		return ""
	}

	added := cli.Count(r.Repair.Likes, "like")
	times := cli.Count(r.Repair.Times, "wrong time")
	if !r.Repair.Done {
		return fmt.Sprintf("a repair would add %s, remove %d and correct %s; nothing was changed", added, r.Repair.Unlikes, times)
	}
	done := fmt.Sprintf("the repair has added %s, removed %d and corrected %s", added, r.Repair.Unlikes, times)
	if r.Repair.Superseded > 0 {
		done += fmt.Sprintf(", except for %d that users have changed since", r.Repair.Superseded)
	}
	return done
}
