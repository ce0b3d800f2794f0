package tables

// Catalog returns the tables for id mappings and visibility.
//
// Deprecated: use [Where].
func Catalog() []*Table { return Where(func(t *Table) bool { return t.Home != BySlot }) }
