package result

import (
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/dustin/go-humanize"
)

const (
	// columns is the width of text output, and labelWidth is the part of it for the label of a [Fact].
	columns, labelWidth = 100, 11
	// missing stands in a table for a figure that was not measured.
	missing = "-"
)

// Measurements returns the text of a run that is known before its counts are checked.
func (r *Run) Measurements(name string) string {
	return Summary(r.Headline(name), r.Table(), r.Facts())
}

// Summary lays out a headline, a table with its header, and facts.
func Summary(headline string, table [][]string, facts []Fact) string {
	return headline + "\n\n" + tableLines(table) + "\n" + factLines(facts)
}

// Conclusion returns the text that follows [Run.Measurements].
func (r *Run) Conclusion() string { return factLines(r.Verdict()) }

// factLines puts each fact on a line, and wraps long ones.
func factLines(facts []Fact) string {
	var b strings.Builder
	for _, f := range facts {
		label := f.Label
		for _, line := range wrap(f.Text, columns-labelWidth) {
			fmt.Fprintf(&b, "%-*s%s\n", labelWidth, label, line)
			label = ""
		}
	}
	return b.String()
}

func wrap(text string, width int) (lines []string) {
	for word := range strings.FieldsSeq(text) {
		last := len(lines) - 1
		if last >= 0 && utf8.RuneCountInString(lines[last]+word) < width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}

// tableLines aligns rows to the right. The first row is the header.
func tableLines(rows [][]string) string {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	lines := make([]string, len(rows))
	for n, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = fmt.Sprintf("%*s", widths[i], cell)
		}
		lines[n] = strings.Join(cells, "  ") + "\n"
	}
	lines[0] = strings.ToUpper(lines[0])
	return strings.Join(lines, "")
}

// Number formats a measurement with about three digits, and whole from 100 on.
func Number(v float64) string {
	switch {
	case v >= 99.95:
		return humanize.Comma(int64(math.Round(v)))
	case v >= 9.995:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

// Rate formats a rate. Only a low one has a fraction.
func Rate(v float64) string {
	if v < 10 {
		return fmt.Sprintf("%.2g", v)
	}
	return humanize.Comma(int64(math.Round(v)))
}

// counted formats a number with its noun.
func counted(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return humanize.Comma(n) + " " + noun + "s"
}

// list joins words as in "a, b and c".
func list(words []string) string {
	last := len(words) - 1
	if last < 1 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
