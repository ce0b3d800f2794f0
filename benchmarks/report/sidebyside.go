package report

import (
	"cmp"
	"fmt"
	"slices"

	"likectl/benchmarks/result"
)

// sideBySide returns the overview of several entries. It leads with the figure in which they differ.
func sideBySide(entries []Entry) page {
	p := page{Level: levelNeutral, TableTitle: "Side by side"}
	lead := rateMetric
	outcome := "Result"
	switch {
	case alike(entries):
		p.Headline = ranking(entries)
		p.Verdict = []result.Fact{{Label: "Limit", Text: entries[0].Limit()}}
		outcome = "What gave way"
	case slices.ContainsFunc(entries, func(e Entry) bool { return !e.Single }):
		p.Headline = fmt.Sprintf("%d results", len(entries))
		p.Verdict = []result.Fact{{Label: "No ranking", Text: "only searches with the same workload and limit are ranked"}}
	default:
		lead = mostDifferent(entries)
		p.Headline, p.Verdict = lead.contrast(entries)
	}
	p.Table = newTable(figures(entries, outcome, Entry.outcome))
	for _, e := range entries {
		p.Tiles = append(p.Tiles, tile{Name: e.Name, Level: e.level(), Figure: lead.shown(e), Unit: lead.unit})
	}
	if slices.ContainsFunc(entries, func(e Entry) bool { return e.level() != levelOK }) {
		p.Level = levelWarning
		p.Verdict = append(p.Verdict, result.Fact{Label: "Warning", Text: "not every result is sound; see below"})
	}
	return p
}

// alike reports whether all entries are searches with the same workload and limits.
func alike(entries []Entry) bool {
	question := func(e Entry) string {
		w := e.Runs[0].Workload
		return fmt.Sprint(w.Name, w.Users, w.Items, e.Limit())
	}
	return !slices.ContainsFunc(entries, func(e Entry) bool { return e.Single || question(e) != question(entries[0]) })
}

// ranking names the search with the highest knee. Substitutes get no winner, because it would be taken for the best tier.
func ranking(entries []Entry) string {
	byKnee := func(a, b Entry) int { return cmp.Compare(knee(a), knee(b)) }
	best := slices.MaxFunc(entries, byKnee)
	worst := slices.MinFunc(entries, byKnee)
	switch {
	case len(entries) == 1:
		return best.headline()
	case knee(best) == 0:
		return "No server held the limit at any rate"
	case slices.ContainsFunc(entries, Entry.onSubstitutes):
		return fmt.Sprintf("%d services hold from %s to %s requests/s", len(entries), result.Rate(knee(worst)), result.Rate(knee(best)))
	default:
		return fmt.Sprintf("%s, the most of %d", best.headline(), len(entries))
	}
}

// figures returns a header and a row for each entry. The caller supplies the last column.
func figures(entries []Entry, title string, last func(Entry) string) [][]string {
	columns := []metric{rateMetric, p50Metric, p99Metric}
	if alike(entries) {
		columns[0].column = "Holds/s"
	}
	if slices.ContainsFunc(entries, func(e Entry) bool { return peak(e) > 0 }) {
		columns = append(columns, peakMetric)
	}
	rows := make([][]string, 1+len(entries))
	addColumn := func(title string, cell func(Entry) string) {
		rows[0] = append(rows[0], title)
		for i, e := range entries {
			rows[1+i] = append(rows[1+i], cell(e))
		}
	}
	addColumn("Server", func(e Entry) string { return e.Name })
	for _, m := range columns {
		addColumn(m.column, m.shown)
	}
	addColumn(title, last)
	return rows
}

// outcome returns a run's verdict, or says why a search found no higher rate.
func (e Entry) outcome() string {
	if e.Single {
		return e.Runs[0].Judgment()
	}
	outcome := e.GaveWay()
	for _, warning := range e.Warnings() {
		outcome += ". Warning: " + warning
	}
	return outcome
}

// shortOutcome is outcome for the width of a terminal.
func (e Entry) shortOutcome() string {
	if e.Single {
		return e.Runs[0].Outcome()
	}
	_, missed := e.Knee()
	if missed == nil {
		return "held every rate"
	}
	return fmt.Sprintf("%s at %s/s", missed.Outcome(), result.Rate(missed.Wanted))
}

func (e Entry) onSubstitutes() bool {
	target := e.Runs[0].Target
	return target.Embedded && target.Tier > 1
}

var realSpeedNote = result.Fact{
	Label: "Note",
	Text: "SQLite and in-process substitutes show no tier's speed on real servers. " +
		"A higher tier gains by using more machines, so in one process it is usually slower.",
}

// substitutesNote returns the caveat for embedded tiers, if there are any.
func substitutesNote(entries []Entry) []result.Fact {
	if !slices.ContainsFunc(entries, Entry.onSubstitutes) {
		return nil
	}
	return []result.Fact{realSpeedNote}
}

// overviewText is [sideBySide] for a terminal.
func overviewText(entries []Entry) string {
	p := sideBySide(entries)
	return result.Summary(p.Headline, figures(entries, "Result", Entry.shortOutcome), append(p.Verdict, substitutesNote(entries)...))
}

// Tiers returns one table for the quick searches of one or more embedded tiers.
func Tiers(entries []Entry) string {
	all := result.Search{Runs: allRuns(entries)}
	facts := []result.Fact{
		{Label: "Holds", Text: "the highest rate with " + all.Limit() + "; P50 and P99 are at that rate"},
		{Label: "Peak", Text: "the highest rate that was served, at any latency"},
		{Label: "Workload", Text: all.Runs[0].Workload.String()},
		{Label: "Machine", Text: all.Runs[0].Machine.String()},
		{Label: "Counts", Text: all.Counts()},
	}
	for _, e := range entries {
		for _, warning := range e.Warnings() {
			facts = append(facts, result.Fact{Label: "Warning", Text: e.Name + ": " + warning})
		}
		if share := othersShare(e.Runs); share > busyShare {
			text := fmt.Sprintf("%s: the machine was busy, and other programs took %.0f %% of its CPU; stop them, and measure again", e.Name, 100*share)
			facts = append(facts, result.Fact{Label: "Warning", Text: text})
		}
	}
	if slices.ContainsFunc(entries, func(e Entry) bool { return knee(e) == 0 }) {
		facts = append(facts, result.Fact{Label: "Warning", Text: "a tier held no rate; stop other work on this machine, or raise --duration"})
	}
	return result.Summary(ranking(entries), figures(entries, "Gave way", Entry.shortOutcome), append(facts, realSpeedNote))
}

// busyShare is the share of the machine from which other programs spoil a measurement.
const busyShare = 0.25

// othersShare returns the mean share of the machine's CPU that went to neither the server nor the generator.
func othersShare(runs []result.Run) (share float64) {
	for _, r := range runs {
		others := r.Busy
		for _, p := range r.Processes {
			others -= p.CPU / r.Seconds / float64(r.Machine.CPUs)
		}
		share += others / float64(len(runs))
	}
	return share
}
