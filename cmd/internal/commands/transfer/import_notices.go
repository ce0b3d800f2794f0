package transfer

import (
	"fmt"
	"strings"

	"likectl/cmd/internal/cli"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/store"
)

func ignoredAdvice(table store.CatalogTable, found importer.Findings) string {
	switch table {
	case "":
		var advice []string
		if !found.HasTime {
			advice = append(advice, "if one of them holds the time, add --columns liked_at=COLUMN; ")
		}
		if !found.HasAction {
			advice = append(advice, "if one of them tells likes from unlikes, add --columns action=COLUMN, where true and 1 mean like unless --map says otherwise; ")
		}
		return strings.Join(advice, "")
	case store.ItemsTable:
		return "a new item is public, live and without an owner unless --columns names its visibility, state and owner_id; "
	default:
		return "if one of them marks removed rows, add --columns action=COLUMN and translate its values with --map; "
	}
}

// notices returns the notes and warnings to print after an import. They tell the user what was skipped, and what was
// assumed about the input, such as its time zone.
func notices(o importOptions, sum importer.Summary, reader *importer.Reader) string {
	found := reader.Findings()
	var b strings.Builder

	// The header and the columns.
	if found.AboveHeader > 0 {
		fmt.Fprintf(&b, "note: skipped %s above the header\n", cli.Count(int64(found.AboveHeader), "line"))
	}
	if len(found.Ignored) > 0 {
		fmt.Fprintf(&b, "note: ignored the columns %q; %s--where COLUMN=VALUE imports only some rows\n", found.Ignored, ignoredAdvice(o.Reading.Table, found))
	}
	if found.DoubtfulHeader != "" {
		fmt.Fprintf(&b, "note: took %q as the header; if it is a row, import again with --no-header\n", found.DoubtfulHeader)
	}
	b.WriteString(catalogNotices(o, sum, found))

	// Ids that look wrong.
	if found.Lists.N > 0 {
		fmt.Fprintf(&b, "warning: %s may hold a list of ids, such as %q; a cell is taken as one id, "+
			"so export one row for each entry\n", cli.Count(found.Lists.N, "cell"), found.Lists.First)
	}
	if found.SumItem != "" {
		fmt.Fprintf(&b, "warning: %q in %s seems to be the sum of the other rows, but counts as an item; leave it out with --where %s; "+
			"once it is imported, a count of 0 removes it\n", found.SumItem, reader.Place(found.SumLine), usageerr.Quoted("COLUMN!="+found.SumItem))
	}

	// Rows that were left out or changed.
	if found.EmptyActions > 0 {
		fmt.Fprintf(&b, "note: took %s with an empty action as likes; if the export writes false as an empty cell, add --map action:=unlike\n",
			cli.Count(found.EmptyActions, "row"))
	}
	if sum.NotWidened > 0 {
		fmt.Fprintf(&b, "note: the input would %s, and that was left out; if the input is newer than the store, import it again with --widen\n",
			widening(o.Reading.Table, sum.NotWidened))
	}
	if sum.Erased > 0 && o.Reading.Table == store.ItemsTable {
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

// widening describes the effect of the rows that need --widen.
func widening(table store.CatalogTable, rows int64) string {
	switch table {
	case store.FollowsTable:
		return fmt.Sprintf("add %s, which users may have ended since", cli.Count(rows, "follow"))
	case store.BlocksTable:
		return "lift " + cli.Count(rows, "block")
	default:
		return fmt.Sprintf("lift a restriction or change the owner of %s", cli.Count(rows, "stored item"))
	}
}

func contestedNotice(n int64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("warning: for %s, an earlier import has stored an unlike or another vote with the same time, or also without one, and that stays; "+
		"if this input is the whole table as it is now, add --repair; if it has newer rows without a time, add --default-time now\n", cli.Count(n, "like"))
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
func catalogNotices(o importOptions, sum importer.Summary, found importer.Findings) string {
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
var leftOut = map[store.CatalogTable]string{
	store.ItemsTable:  "an item without a row is public unless items.registered is set",
	store.BlocksTable: "a block that is not imported hides nothing",
}
