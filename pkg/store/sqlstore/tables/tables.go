// Package tables declares every table of the SQL stores in one place. It reads, copies and compares the tables in a row
// format that is the same for SQLite and Postgres. Backups, migrations, region synchronization, slot moves and erasures
// use the declarations to find the tables that they must handle.
package tables

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Kind is the type of a column.
type Kind uint8

// The column types. Values of UUID, Text and Blob are kept in [Row.Bytes], so a table can have only one such column.
const (
	Small Kind = iota // a 16-bit integer
	Int
	Bool         // 0 or 1
	Time         // microseconds since 1970
	TimeOrNever  // like Time, but 0 marks a merge that is announced and has not begun
	OptionalInt  // like Int, but 0 is stored as null
	OptionalTime // like Time, but 0 is stored as null
	UUID         // 16 bytes
	Text
	Blob // arbitrary bytes; used only in [Derived] tables
)

// IsBytes says whether values of this kind are in [Row.Bytes].
func (k Kind) IsBytes() bool { return k == UUID || k == Text || k == Blob }

// Column describes a column, which has the same name in SQLite and Postgres.
type Column struct {
	Name string
	Kind Kind
	// User marks a column of user ids: see [Relation].
	User bool
}

// IsUser says whether the column holds user ids.
func (c Column) IsUser() bool { return c.User }

// Home says which of a service's databases has a table's rows.
type Home uint8

// The possible locations of a table's rows.
const (
	First      Home = iota // the first database has all rows, but see [Spreadable]
	Everywhere             // each database has every row
	BySlot                 // each row is in the database that owns its item (item_type, item_id)
)

// Regions says how a table's rows reach a region other than the home region.
type Regions uint8

// The ways in which rows reach another region.
const (
	Followed   Regions = iota // rows are kept in sync with the home region; only for tables whose Home is First
	Seeded                    // rows are copied once when the region joins; the region then maintains them
	Replayed                  // rows are appended to the region's log as operations
	Configured                // rows are not copied; each region's servers write their own
)

// Table is one table of a store.
type Table struct {
	Name    string
	Columns []Column
	// Keys is how many of the first columns form the key.
	Keys    int
	Home    Home
	Regions Regions
	// Merge is set for a table that records merges of users or items. It reports whether a row describes a merge, and
	// whether that merge has finished. Backups use it to detect a concurrent merge, and then fail. A merge moves each
	// like from one edge to another, so a concurrent backup could miss the like in both places.
	Merge func(Row) (isMerge, finished bool)

	derived bool // see [Derived]
}

// Row holds the values of one row. A Row that is used as a key has zero in every column outside the key. Rows can be
// compared with ==.
type Row struct {
	// N has the numeric columns, by position.
	N     [9]int64
	Bytes string
}

// Index returns the position of a column, or -1.
func (t *Table) Index(column string) int {
	return slices.IndexFunc(t.Columns, func(c Column) bool { return c.Name == column })
}

// KeyColumns returns the columns of the key.
func (t *Table) KeyColumns() []Column { return t.Columns[:t.Keys] }

// Key returns a row's key.
func (t *Table) Key(r Row) Row {
	clear(r.N[t.Keys:])
	if !t.Columns[0].Kind.IsBytes() {
		r.Bytes = ""
	}
	return r
}

// Compare orders rows by key, in the same order as SQLite and Postgres.
func (t *Table) Compare(a, b Row) int {
	a, b = t.Key(a), t.Key(b)
	return cmp.Or(strings.Compare(a.Bytes, b.Bytes), slices.Compare(a.N[:], b.N[:]))
}

// Describe formats a row's key for messages. It omits user ids, because a logged or stored message would remain
// after the user is erased.
func (t *Table) Describe(r Row) string {
	text := t.Name
	for i, c := range t.KeyColumns() {
		if c.Kind.IsBytes() {
			text += fmt.Sprintf(" %s=%x", c.Name, r.Bytes)
		} else if !c.IsUser() && t != TextIDs {
			text += fmt.Sprintf(" %s=%d", c.Name, r.N[i])
		}
	}
	return text
}

// Join formats each column and joins the results.
func Join(columns []Column, separator string, text func(int, Column) string) string {
	texts := make([]string, len(columns))
	for i, c := range columns {
		texts[i] = text(i, c)
	}
	return strings.Join(texts, separator)
}

// Names lists the columns for SQL, each with a prefix such as "new.".
func Names(prefix string, columns []Column) string {
	return Join(columns, ", ", func(_ int, c Column) string { return prefix + c.Name })
}

// Map converts each element of a slice.
func Map[A, B any](all []A, convert func(A) B) []B {
	out := make([]B, len(all))
	for i, a := range all {
		out[i] = convert(a)
	}
	return out
}
