package users

import (
	"fmt"
	"io"
	"slices"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/pkg/jobs/moderation"
)

// In the tables below, an empty row starts a section with its own column widths.

func printItem(w io.Writer, item moderation.Item) error {
	rows := [][]string{{"item", cli.Word(item.ItemType + ":" + item.ItemID)}}
	if item.Registered {
		owner, counts := "-", "shown"
		if item.OwnerID != nil {
			owner = cli.Word(*item.OwnerID)
		}
		if item.CountsHidden {
			counts = "hidden"
		}
		rows = append(rows, [][]string{{"owner", owner}, {"visibility", item.Visibility}, {"state", item.State}, {"counts", counts}}...)
	} else {
		rows = append(rows, []string{"state", "not registered, so without an owner or a visibility"})
	}
	if item.Locked {
		rows = append(rows, []string{"locked", "yes"})
	}
	if item.Topic != "" {
		rows = append(rows, []string{"topic", cli.Word(item.Topic)})
	}
	if item.MergedInto != "" {
		rows = append(rows, []string{"merged into", cli.Word(item.MergedInto)})
	}

	rows = append(rows, nil, []string{"COUNTER", "COUNT"})
	for _, c := range item.Counters {
		count := fmt.Sprint(c.Count)
		if c.StartingTotal != 0 {
			count += fmt.Sprintf(" (with a starting total of %d)", c.StartingTotal)
		}
		rows = append(rows, []string{c.Counter, count})
	}

	user := func(r moderation.Reaction) string { return r.UserID }
	return cli.PrintTable(w, slices.Concat(rows, recent(item.Recent, "USER", user), notes(item.Findings)))
}

func printUser(w io.Writer, user moderation.User) error {
	head := [][]string{{"user", cli.Word(user.UserID)}, {"state", user.State}, nil, {"COUNTER", "GIVEN", "RECEIVED"}}
	rows := make([][]string, len(user.Counters))
	for i, c := range user.Counters {
		given := "-"
		if c.Given != nil {
			given = fmt.Sprint(*c.Given)
		}
		rows[i] = []string{c.Counter, given, fmt.Sprint(c.Received)}
	}

	item := func(r moderation.Reaction) string { return r.ItemType + ":" + r.ItemID }
	return cli.PrintTable(w, slices.Concat(head, rows, recent(user.Recent, "ITEM", item), notes(user.Findings)))
}

func recent(all []moderation.Reaction, column string, id func(moderation.Reaction) string) [][]string {
	if len(all) == 0 {
		return [][]string{nil, {"no reactions"}}
	}
	rows := make([][]string, len(all))
	for i, r := range all {
		at := "unknown"
		if r.LikedAt != nil {
			at = r.LikedAt.Format(time.RFC3339)
		}
		rows[i] = []string{at, r.Counter, cli.Word(id(r))}
	}
	return append([][]string{nil, {"TIME", "COUNTER", column}}, rows...)
}

func notes(f moderation.Findings) [][]string {
	rows := [][]string{nil}
	note := func(format string, args ...any) { rows = append(rows, []string{fmt.Sprintf(format, args...)}) }
	if f.Partial {
		note("only %d reactions of each counter were read; likectl export --user lists all", moderation.MaxScan)
	}
	for _, d := range f.Differences {
		note("%s of %s is %d, but has %s", d.Counter, cli.Word(d.ItemType+":"+d.ItemID), d.Stored, cli.Count(d.Edges, "edge"))
	}
	switch {
	case f.CountsEqualEdges == nil:
		note("counts were not compared with edges: %s; run likectl reconcile --dry-run", f.Unchecked)
	case *f.CountsEqualEdges:
		note("counts equal edges")
	default:
		note("counts differ from edges; likectl reconcile repairs them")
	}
	return rows
}
