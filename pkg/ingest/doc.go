// Package ingest reads tables of likes or users. It applies the likes as replays: writes that keep their original
// time.
//
// One reader serves every input. It detects compression, encoding, format (delimited text, JSON or Parquet), separator
// and header from the content, matches columns with fields, and rejects ambiguous input. docs/import-export.md lists
// the fields and the spellings that it accepts.
//
// # Which row wins
//
// A row's clock is derived from its liked_at (see clockOf). Rows without a liked_at get clocks below all others.
// If two rows of an edge have equal clocks, the later row wins. A row that is older than the stored state of its
// edge changes nothing. So a second import of a file changes nothing, and an interrupted import is resumed by
// running it again.
//
// Stores break ties in favour of the unlike, whatever the order. To let the later row win anyway, the import puts
// a rank in the low 12 bits of the clock (see ranks). In a live write, these bits identify the instance. The ranks
// depend only on the file, so rows may be applied in any order and any number of times. This lets an import sort
// the rows to suit the store's indexes (see [Config.Run]).
package ingest
