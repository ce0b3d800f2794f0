// Package importer reads tables of likes or users. It applies the likes as replays: writes that keep their original
// time. The files read_*.go turn an input into rows, import_*.go write them, and compare_*.go check a store against them.
//
// One reader serves every input. It detects compression, encoding, format (delimited text, JSON or Parquet), separator
// and header from the content, matches columns with fields, and rejects ambiguous input. docs/import.md lists
// the fields and formats.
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
//
// Times are compared to the microsecond, or to the millisecond before 20 January 2020. A like without a time is stored
// with a placeholder inside the first second of 2020, so a real time strictly inside that second also counts as
// unknown.
//
// # Doubts
//
// An input is refused if the meaning of its rows is in doubt: if an unused column may change it ([watched]), or if a value
// of --where or --map seems misspelt ([matches]). [Survey] finds that before the first write.
//
// # Comparing
//
// A [Comparison] checks a store against the table that it was imported from. A repair imports the differences.
//
// # Dialects
//
//   - Delimited text may have quoted values over several lines, up to 30 title lines, # comments, blank rows, a row of
//     dashes and a repeated header. A second header with other columns is refused.
//   - An empty value, \N, NULL, [NULL], <null>, None, NaN, NaT and NA are missing values. A zero date is 0000-00-00, or midnight UTC on
//     0001-01-01 or 1970-01-01.
//   - An integer id may be written as 12.0, with up to 15 digits. 1.23E+17 and "1,234" are refused.
//   - JSON may have comment lines, and MongoDB's $oid, $date and $numberLong. In CSV, an unquoted ObjectId(…) is read
//     as its hex digits.
//   - A Unix time must lie between 1990 and 2091, unless the format is given. The order of day and month comes from
//     another date of the input, which in a pipe or a compared query must come first.
//   - A local time in the hour that repeats when daylight saving time ends may get either offset.
package importer
