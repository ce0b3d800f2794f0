// Package ingest reads tables of likes or users, and applies likes as replays.
//
// One reader serves every input. It detects compression, encoding, format (delimited text, JSON or Parquet), separator
// and header from the content, matches columns with fields, and rejects ambiguous input. docs/import-export.md lists
// the fields and the spellings that it accepts.
//
// # Which row wins
//
// A row's clock follows from its liked_at (see clockOf); rows without one have clocks below all others. If two rows of
// an edge have equal clocks, the later row wins. An import is a replay: a row that is older than the stored state of
// its edge changes nothing. So a second import of a file changes nothing, and an interrupted import is resumed by
// running it again.
//
// Stores break ties in favour of the unlike, whatever the order. To let the later row win anyway, the lower 12 bits of
// its clock, which in issued clocks name an instance, hold a rank (see ranks). The ranks follow from the file alone,
// so rows may be applied in any order and any number of times. An import uses that to sort them for the store's
// indexes (see [Config.Run]).
package ingest
