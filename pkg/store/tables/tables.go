// Package tables describes the data of a SQL store as plain rows that are the same in
// SQLite and Postgres, for backups and for copies between the two. What belongs to one
// deployment (leases, log offsets, the slot map, pending cache updates) is not included.
package tables

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Kind is the type of a column.
type Kind uint8

// The kinds. UUID and Text are kept in [Row.Bytes], so a table has at most one of them.
const (
	Small Kind = iota // 16 bits
	Int
	Bool         // 0 or 1
	Time         // microseconds since 1970
	TimeOrNever  // 0: a merge that is announced and has not begun
	OptionalInt  // 0: null
	OptionalTime // 0: null
	UUID         // 16 bytes
	Text
)

// IsBytes says whether values of this kind are in [Row.Bytes].
func (k Kind) IsBytes() bool { return k == UUID || k == Text }

// Column has the same name in both stores.
type Column struct {
	Name string
	Kind Kind
}

// IsUser says whether the column holds user ids.
func (c Column) IsUser() bool {
	return strings.HasSuffix(c.Name, "_id") && c.Name != "item_id" && c.Name != "event_id"
}

// Table is one table of a store.
type Table struct {
	Name    string
	Columns []Column
	// Keys is how many of the first columns form the key.
	Keys int
}

// Row is a row, or a key with the other columns zero. Rows can be compared with ==.
type Row struct {
	// N has the numeric columns, by position.
	N     [9]int64
	Bytes string
}

// The tables.
var (
	ItemTypes = &Table{"item_types", []Column{{"type", Small}, {"name", Text}}, 1}
	Items     = &Table{"items", []Column{
		{"item_type", Small}, {"item_id", Int}, {"owner_id", Int}, {"level", Small}, {"state", Small}, {"hide_counts", Bool},
	}, 2}
	TextIDs      = &Table{"text_ids", []Column{{"key_number", Int}, {"digest", Int}, {"name", Text}}, 1}
	CounterTypes = &Table{"counter_types", []Column{{"counter", Small}, {"name", Text}}, 1}

	Blocks     = &Table{"blocks", []Column{{"blocker_id", Int}, {"blocked_id", Int}}, 2}
	ItemBlocks = &Table{"item_blocks", []Column{{"item_type", Small}, {"item_id", Int}, {"blocked_id", Int}}, 3}
	Follows    = &Table{"follows", []Column{{"follower_id", Int}, {"followee_id", Int}}, 2}
	Erasures   = &Table{"erasures", []Column{
		{"user_hash", UUID},
		{"begun_at", TimeOrNever},
		{"finished_at", OptionalTime},
		{"user_id", OptionalInt},
		{"into_id", OptionalInt},
		{"merged", Bool},
		{"edges", Int},
		{"tombstones", Int},
		{"relations", Int},
	}, 1}
	Edges = &Table{"edges", []Column{
		{"counter", Small}, {"item_type", Small}, {"item_id", Int}, {"user_id", Int}, {"liked", Bool}, {"clock", Int}, {"liked_at", Time},
	}, 4}
	Counters = &Table{"counters", []Column{{"counter", Small}, {"item_type", Small}, {"item_id", Int}, {"count", Int}, {"version", Int}}, 3}
	Events   = &Table{"tally_events", []Column{{"event_id", UUID}, {"counter", Small}, {"item_type", Small}, {"item_id", Int}, {"at", Time}}, 4}
)

// Catalog returns the tables that say what ids mean, and who may see and like what.
func Catalog() []*Table {
	return []*Table{ItemTypes, CounterTypes, TextIDs, Items, Blocks, ItemBlocks, Follows, Erasures}
}

// All returns every table.
func All() []*Table { return append(Catalog(), Edges, Counters, Events) }

// Named returns the table with a name, or nil.
func Named(name string) *Table {
	for _, t := range All() {
		if t.Name == name {
			return t
		}
	}
	return nil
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

// Compare orders rows by key, as both stores do.
func (t *Table) Compare(a, b Row) int {
	a, b = t.Key(a), t.Key(b)
	return cmp.Or(strings.Compare(a.Bytes, b.Bytes), slices.Compare(a.N[:], b.N[:]))
}

// Describe names a row by its key, for messages. It leaves users out, because logs and records
// outlive erasures.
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

// Join joins a text for each column.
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
