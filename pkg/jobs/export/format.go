package export

import (
	"strings"

	"likectl/pkg/likes"
)

// Format is the file format of an export.
type Format string

// The supported formats. Package importer can import all of them.
const (
	CSV     Format = "csv"
	JSONL   Format = "jsonl"
	Parquet Format = "parquet"
)

// Formats returns the names of all formats.
func Formats() []string { return []string{string(CSV), string(JSONL), string(Parquet)} }

// ParseFormat returns the format of that name, or ErrInvalid.
func ParseFormat(name string) (Format, error) {
	switch f := Format(strings.ToLower(name)); f {
	case CSV, JSONL, Parquet:
		return f, nil
	default:
		return "", likes.Errorf(likes.ErrInvalid, "format %q is unknown, want csv, jsonl or parquet", name)
	}
}

// FormatOf infers the format from a file's extension. The default is CSV.
func FormatOf(path string) Format {
	path = strings.TrimSuffix(path, ".gz")
	switch {
	case strings.HasSuffix(path, ".jsonl"), strings.HasSuffix(path, ".ndjson"):
		return JSONL
	case strings.HasSuffix(path, ".parquet"):
		return Parquet
	default:
		return CSV
	}
}
