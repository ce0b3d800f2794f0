// Package ingest reads tables of likes or users. It applies the likes as replays: writes that keep their original
// time.
//
// One reader serves every input. It detects compression, encoding, format (delimited text, JSON or Parquet), separator
// and header from the content, matches columns with fields, and rejects ambiguous input. docs/import-export.md lists
// the fields and the spellings that it accepts.
//
// # Which row wins
//
// Each row gets a clock, the timestamp by which the store orders writes. The clock is derived from the row's
// liked_at (see clockOf). Rows without a liked_at get clocks below all others. If two rows for the same edge have
// the same time, the row that comes later in the file wins. A row that is not newer than the stored edge changes
// nothing. It is therefore safe to import a file twice, and an interrupted import is resumed by running it again.
//
// When a like and an unlike have equal clocks, a store always keeps the unlike. To make the later row win instead,
// the import puts a tie-breaking number, the rank, in the low 12 bits of the clock (see ranks). In a write from the
// API, these bits hold the instance id. The ranks depend only on the file, so rows may be applied in any order and
// any number of times. This lets an import sort the rows to suit the store's indexes (see [Config.Run]).
package ingest
