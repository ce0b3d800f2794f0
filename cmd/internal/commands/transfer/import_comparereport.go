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
	Newer       int64      `json:"newer_than_source"`
	Erased      int64      `json:"of_erased_users"`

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
}

// repairReport counts the writes of a repair. Done is false in a dry run, and if the repair was refused.
type repairReport struct {
	Done       bool  `json:"done"`
	Likes      int64 `json:"likes"`
	Unlikes    int64 `json:"unlikes"`
	Superseded int64 `json:"superseded"`
	Protected  int64 `json:"left_out"`
}

func (c *comparison) newReport(read importer.Summary, found importer.Differences) *comparisonReport {
	r := &comparisonReport{
		File: c.name(), Target: c.service.Name, Agree: found.Agree(), Until: c.snapshot.Complete.UTC().Truncate(time.Millisecond),
		Lines: read.Lines, Filtered: c.reader.Findings().Filtered, Skipped: read.Skipped,
		Equal: found.Equal, Newer: found.Newer, Erased: found.Erased,
		OnlySource: newDifference(found.OnlySource), OnlyLikectl: newDifference(found.OnlyStored),
	}
	for _, s := range c.work.Scopes() {
		r.Scopes = append(r.Scopes, scope(s))
	}
	if c.Repair {
		r.Repair = &repairReport{Likes: found.Likes, Unlikes: found.Unlikes, Protected: found.Protected}
	}
	return r
}

func newDifference(found importer.Difference) difference {
	d := difference{Count: found.N, Examples: []example{}}
	for _, e := range found.Examples {
		d.Examples = append(d.Examples, example(e))
	}
	return d
}

func (r *comparisonReport) print(w io.Writer, output cli.Output) error {
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(r)
	}

	var text strings.Builder
	_ = cli.PrintTable(&text, r.table()) // a builder does not fail
	r.OnlySource.print(&text, "only in the source")
	r.OnlyLikectl.print(&text, "only in likectl")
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
	}
	addUnlessZero := func(name string, n int64, meaning string) {
		if n > 0 {
			rows = append(rows, []string{name, fmt.Sprintf("%d, %s", n, meaning)})
		}
	}
	addUnlessZero("newer", r.Newer, "changed in likectl after "+r.Until.Format(time.RFC3339)+", and not compared")
	addUnlessZero("erased", r.Erased, "of users whom likectl has erased")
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
		at := "-"
		if !e.LikedAt.IsZero() {
			at = e.LikedAt.Format(time.RFC3339)
		}
		rows = append(rows, []string{e.User, e.ItemType, e.Item, e.Counter, at})
	}

	fmt.Fprintf(text, "\n%s:\n", title)
	_ = cli.PrintTable(text, rows) // a builder does not fail
	if more := d.Count - int64(len(d.Examples)); more > 0 {
		fmt.Fprintf(text, "and %d more\n", more)
	}
}

func (r *comparisonReport) conclusion() string {
	switch {
	case r.Agree:
		return "likectl agrees with the source"
	case r.Repair == nil:
		return ""
	case !r.Repair.Done:
		return fmt.Sprintf("a repair would add %s and remove %d; nothing was changed", cli.Count(r.Repair.Likes, "like"), r.Repair.Unlikes)
	case r.Repair.Superseded > 0:
		return fmt.Sprintf("the repair has added %s and removed %d, except for %d that users have changed since",
			cli.Count(r.Repair.Likes, "like"), r.Repair.Unlikes, r.Repair.Superseded)
	default:
		return fmt.Sprintf("the repair has added %s and removed %d", cli.Count(r.Repair.Likes, "like"), r.Repair.Unlikes)
	}
}
