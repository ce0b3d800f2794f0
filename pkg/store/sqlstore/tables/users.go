package tables

import (
	"fmt"
	"slices"
	"strings"
)

// Relation is a column that holds a user id. When that user is erased, the row is deleted if the column is part of the
// key. Otherwise the column is set to 0. When the user is merged into another, the column gets the other user's id.
type Relation struct {
	Table *Table
	// Name and Index identify the column.
	Name  string
	Index int
}

// Relations returns all columns that hold a user id, except in [Erasures] and [Edges]. Edges are erased
// separately, because deleting them also changes counts.
func Relations() (all []Relation) {
	for _, t := range declared {
		for i, c := range t.Columns {
			if c.User && t != Edges && t != Erasures {
				all = append(all, Relation{t, c.Name, i})
			}
		}
	}
	return all
}

// Reported is false for the records of earlier merges into the user. An erasure takes all of those in its last step, and
// leaves them out of its numbers, which are those of the user's own rows.
func (r Relation) Reported() bool { return r.Table != UserMerges }

// Match returns the SQL condition that selects a user's rows. The redundant "> 0" lets the database use a
// partial index that omits rows without a user.
func (r Relation) Match(user string) string {
	return fmt.Sprintf("%[1]s = %[2]s and %[1]s > 0", r.Name, user)
}

// Give reassigns a user's rows to the target user of a merge. It drops any row in which the target user would block or
// follow themselves. It returns no rows if the target is 0.
func (r Relation) Give(rows []Row, into int64) []Row {
	rows = slices.DeleteFunc(rows, func(row Row) bool {
		for i, c := range r.Table.KeyColumns() {
			if c.User && i != r.Index && (row.N[i] == into || row.N[i] == row.N[r.Index]) {
				return true
			}
		}
		return into == 0
	})
	for i := range rows {
		rows[i].N[r.Index] = into
	}
	return rows
}

// CountRelations returns the SQL expression for the number of reported rows in [Relations] that name a user.
func CountRelations(user string) string {
	var counts []string            //nolint:prealloc // the slice is short and is built only once
	counted := map[*Table]string{} // conditions that exclude the rows already counted for an earlier column
	for _, r := range slices.DeleteFunc(Relations(), func(r Relation) bool { return !r.Reported() }) {
		counts = append(counts, fmt.Sprintf("(select count(*) from %s where %s%s)", r.Table.Name, r.Match(user), counted[r.Table]))
		counted[r.Table] += fmt.Sprintf(" and %s <> %s", r.Name, user)
	}
	return strings.Join(counts, " + ")
}
