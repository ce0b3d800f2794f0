package check

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
)

// driftPrinter prints the counters that differ from their number of edges. It prints each counter immediately, so memory
// use is constant and an interrupted run still shows what it found.
type driftPrinter struct {
	w      io.Writer
	output cli.Output
	dryRun bool
	admin  string
	types  likes.ItemTypes
	texts  textIDs
	store  string
	items  []string // the requested items; empty means all
	n      int

	largest largest
}

func newDriftPrinter(w io.Writer, o reconcileOptions, t *service.Service) *driftPrinter {
	return &driftPrinter{w: w, output: o.Output, dryRun: o.DryRun, admin: o.Admin, types: t.Types, store: t.Name, items: o.Items}
}

// begin prints the heading.
func (p *driftPrinter) begin() error {
	if p.output == cli.JSON {
		return nil
	}
	_, err := fmt.Fprintf(p.w, "counters in %s\n", p.store)
	return err
}

// driftLine is a counter that differed, in JSON.
type driftLine struct {
	Counter    string `json:"counter"`
	ItemType   string `json:"item_type"`
	ItemID     string `json:"item_id"`
	Stored     int64  `json:"stored"`
	Edges      int64  `json:"edges"`
	Difference int64  `json:"difference"`
	Missing    bool   `json:"missing"`
	Repaired   bool   `json:"repaired"`
	Cause      string `json:"cause"`

	// RightAt is the last time at which the counter was known to be correct. It is omitted if unknown.
	RightAt time.Time `json:"right_at,omitzero"`
}

func (p *driftPrinter) driftLine(f reconcile.Found) driftLine {
	return driftLine{
		p.types.Counters.Name(f.Counter), p.types.Name(f.Item.Type), strconv.FormatInt(int64(f.Item.ID), 10),
		f.Stored, f.Edges, f.Difference(), f.Missing, f.Repaired, f.Cause(), f.RightAt,
	}
}

const driftRow = "%-7s  %-30s  %12s  %12s  %12s  %-7s  %s\n"

func (p *driftPrinter) found(f reconcile.Found) error {
	p.n++
	p.largest.add(f)
	if p.output == cli.JSON {
		return element(p.w, p.n, "drifts", p.driftLine(f))
	}
	if p.n == 1 {
		if _, err := fmt.Fprintf(p.w, driftRow, "COUNTER", "ITEM", "STORED", "EDGES", "DIFFERENCE", "CAUSE", "STATE"); err != nil {
			return err
		}
	}
	return p.row(f)
}

// element writes the n-th element of a JSON array. If n is 1, it first opens the enclosing object and the array.
func element(w io.Writer, n int, list string, line any) error {
	before := ","
	if n == 1 {
		before = fmt.Sprintf("{%q:[", list)
	}
	text, err := json.Marshal(line)
	if err == nil {
		_, err = fmt.Fprintf(w, "%s\n  %s", before, text)
	}
	return err
}

func (p *driftPrinter) row(f reconcile.Found) error {
	state := "repaired"
	switch {
	case p.dryRun:
		state = "differs"
	case !f.Repaired:
		state = "differs again"
	}
	stored := strconv.FormatInt(f.Stored, 10)
	if f.Missing {
		stored = "none"
	}
	_, err := fmt.Fprintf(p.w, driftRow, p.types.Counters.Name(f.Counter), p.texts.item(p.types, f.Item),
		stored, strconv.FormatInt(f.Edges, 10), fmt.Sprintf("%+d", f.Difference()), f.Cause(), state)
	return err
}

// printLargest prints the largest differences again if many were found. It also prints when all counters were last known
// to be correct.
func (p *driftPrinter) printLargest() error {
	if len(p.largest) == 0 {
		return nil
	}
	if p.n > largestShown {
		if err := p.line("\nthe largest of them:"); err != nil {
			return err
		}
		for _, f := range p.largest {
			if err := p.row(f); err != nil {
				return err
			}
		}
	}
	if at := p.largest[0].RightAt; !at.IsZero() {
		return p.line("none is older than the full run of %s, which left all counters correct", at.Format(time.RFC3339))
	}
	return nil
}

// summary prints the totals after the list of differences. If the scan stopped early, complete is false.
func (p *driftPrinter) summary(sum reconcile.Summary, took time.Duration, complete bool) error {
	seconds := took.Seconds()
	if p.output == cli.JSON {
		return p.summaryJSON(sum, seconds, complete)
	}

	if err := p.printLargest(); err != nil {
		return err
	}
	if err := p.counters(sum, seconds, complete); err != nil {
		return err
	}
	if sum.ExtraVotes > 0 {
		verb := "cleared"
		if p.dryRun {
			verb = "found"
		}
		if err := p.line("%s %s beside a later one of the same user, item and group", verb, cli.Count(sum.ExtraVotes, "vote")); err != nil {
			return err
		}
	}
	if sum.LostIDs > 0 {
		if err := p.line("found %s without the text id of the user or the item", cli.Count(sum.LostIDs, "like")); err != nil {
			return err
		}
	}
	return p.cache(sum.Cache)
}

// summaryJSON ends the list of differences, and prints the totals as further members of the same JSON object.
func (p *driftPrinter) summaryJSON(sum reconcile.Summary, seconds float64, complete bool) error {
	before := "\n]"
	if p.n == 0 {
		before = `{"drifts":[]`
	}

	target, err := json.Marshal(p.store)
	if err != nil {
		return err
	}
	lines := make([]driftLine, len(p.largest))
	for i, f := range p.largest {
		lines[i] = p.driftLine(f)
	}
	largest, err := json.Marshal(lines)
	if err != nil {
		return err
	}
	cache, err := json.Marshal(p.cacheLine(sum.Cache))
	if err != nil {
		return err
	}

	_, err = fmt.Fprintf(p.w, "%s,\"largest\":%s,\"cache\":%s,\"target\":%s,\"dry_run\":%t,\"complete\":%t,\"checked\":%d,\"busy\":%d,\"drifted\":%d,\"repaired\":%d,\"magnitude\":%d,\"extra_votes\":%d,\"lost_ids\":%d,\"seconds\":%.3f}\n",
		before, largest, cache, target, p.dryRun, complete, sum.Checked, sum.Busy, sum.Drifted, sum.Repaired, sum.Magnitude, sum.ExtraVotes, sum.LostIDs, seconds)
	return err
}

// counters prints how many counters were compared, how many differed, and how many were repaired.
func (p *driftPrinter) counters(sum reconcile.Summary, seconds float64, complete bool) error {
	text := "all equal their likes"
	if sum.Checked == 1 {
		text = "it equals its likes"
	}
	absent := max(0, int64(len(p.items))-sum.Checked-sum.Busy)
	if sum.Busy > 0 {
		if err := p.line("%s changed too fast to be compared; run this again when they are quiet", cli.Count(sum.Busy, "counter")); err != nil || sum.Checked == 0 {
			return err
		}
	}
	switch {
	case sum.Checked == 0 && complete && len(p.items) == 1:
		return p.line("nothing to compare: %s has neither a counter nor likes", p.items[0])
	case sum.Checked == 0 && complete:
		return p.line("nothing to compare: there are neither counters nor likes")
	case sum.Checked == 0:
		return p.line("no counter was compared in %.3f s", seconds)
	case sum.Drifted == 0 && !complete:
		text = "they equal their likes, the rest was not checked"
	case sum.Drifted > 0 && p.dryRun:
		text = fmt.Sprintf("%d differ by %d in sum; nothing was changed (dry run)", sum.Drifted, sum.Magnitude)
	case sum.Drifted > 0:
		text = fmt.Sprintf("%d differed by %d in sum, %d repaired and verified", sum.Drifted, sum.Magnitude, sum.Repaired)
	}
	if complete && absent > 0 {
		text += fmt.Sprintf("; %s without counter and likes", cli.Count(absent, "item"))
	}
	return p.line("%s compared in %.3f s: %s", cli.Count(sum.Checked, "counter"), seconds, text)
}

func (p *driftPrinter) line(format string, args ...any) error {
	_, err := fmt.Fprintf(p.w, format+"\n", args...)
	return err
}
