package importer

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Format is the form of an input file.
type Format string

// The input formats. Auto detects the format from the first bytes of the input.
const (
	Auto Format = ""
	// CSV is delimited text with any separator. TSV is delimited by tabs.
	CSV Format = "csv"
	TSV Format = "tsv"
	// JSONL and JSON are equivalent. Both accept a sequence of objects or an array of objects.
	JSONL   Format = "jsonl"
	JSON    Format = "json"
	Parquet Format = "parquet"
)

// ParseFormat returns the format of that name, or ErrInvalid.
func ParseFormat(name string) (Format, error) {
	switch f := Format(strings.ToLower(name)); f {
	case Auto, CSV, TSV, JSONL, JSON, Parquet:
		return f, nil
	default:
		return Auto, likes.Errorf(likes.ErrInvalid, "format %q is unknown, want csv, tsv, jsonl, json or parquet", name)
	}
}

// Layout holds format options that override detection.
type Layout struct {
	Columns Columns
	// NoHeader is true if the first row of delimited text is data.
	NoHeader bool
	// Separator is the column separator. A single space matches any run of spaces. If empty, the separator is
	// detected.
	Separator string
	// NoQuotes is true if quotes are ordinary characters in the rows of delimited text.
	NoQuotes bool
}

// LineError describes a bad row. Reading can continue after it.
type LineError struct {
	// Line is the line number, or the record number in a format without lines.
	Line int64
	Err  error
	// InRow is set by [Survey] for a row that can be skipped, unlike a header.
	InRow bool

	ofRecord bool
}

func (e *LineError) Error() string { return fmt.Sprintf("%s: %v", e.Place(), e.Err) }
func (e *LineError) Unwrap() error { return e.Err }

// Place returns "line 7" or "record 7".
func (e *LineError) Place() string {
	if e.ofRecord {
		return fmt.Sprintf("record %d", e.Line)
	}
	return fmt.Sprintf("line %d", e.Line)
}

// ReadError means that the input could not be read to its end.
type ReadError struct {
	// After is the place that was reached.
	After string
	Err   error
}

func (e *ReadError) Error() string { return fmt.Sprintf("read on after %s: %v", e.After, e.Err) }
func (e *ReadError) Unwrap() error { return e.Err }

// ErrRefused means that the whole input is ambiguous or broken. It wraps ErrInvalid. Unlike a bad row, it cannot be
// skipped.
var ErrRefused = likes.Errorf(likes.ErrInvalid, "the input is refused")

// refuse turns the error of one row into an ErrRefused, which rejects the whole input.
func refuse(bad *LineError) error {
	return refusalError{likes.Errorf(ErrRefused, "%s", bad.Error()), bad.Line}
}

// refusalError is an [ErrRefused] with the number of the line at which reading stopped.
type refusalError struct {
	error
	line int64
}

func (r refusalError) Unwrap() error { return r.error }

var errEmpty = errors.New("the input is empty: it has not even a header")

// table is an input in any format.
type table interface {
	// next reads the next row into r, which must be zero. The values are valid until the next call. Any error
	// other than io.EOF or a *LineError is fatal.
	next(r *record) error
	// at adds the last row's position to an error.
	at(err error) *LineError
}

// openTable detects the format and reads the header, if the format has one.
func openTable(src io.Reader, format Format, l Layout, s *schema) (table, error) {
	raw := bufio.NewReaderSize(&stickyReader{r: src}, MaxLine)
	buf, err := decompress(raw)
	if err == nil {
		err = checkNotArchive(buf)
	}
	if err != nil {
		return nil, err
	}

	if format == Parquet || startsWith(buf, "PAR1") {
		if buf != raw {
			src = nil // compressed input has no random access
		}
		rows, err := openParquet(src, buf)
		if err != nil {
			return nil, err
		}
		return openRows(rows, s)
	}

	buf, err = decode(buf)
	if err != nil {
		return nil, err
	}
	if s.table == store.ItemsTable {
		buf = bufio.NewReaderSize(buf, maxItemRow)
	}
	if err := checkNotDump(buf); err != nil {
		return nil, err
	}

	shape := detectJSON(buf)
	if format == JSON || format == JSONL || (format == Auto && shape != notJSON) {
		return openJSON(&lines{buf: buf}, shape, s), nil
	}

	if format == TSV && l.Separator == "" {
		l.Separator = "\t"
	}
	return openDelimited(&lines{buf: buf}, l, s)
}

// Rows is a table with fixed columns, such as the result of a query.
type Rows interface {
	// Columns returns the names of the columns.
	Columns() []string
	// Next returns the next row as text, or io.EOF. A null is empty. The values are
	// valid until the next call.
	Next() ([][]byte, error)
}

// rowTable adapts [Rows] to the table interface.
type rowTable struct {
	rows   Rows
	fields []field
	n      int64
}

func openRows(rows Rows, s *schema) (table, error) {
	fields, err := s.use(rows.Columns())
	if err != nil {
		return nil, err
	}
	return &rowTable{rows: rows, fields: fields}, nil
}

func (t *rowTable) next(r *record) error {
	values, err := t.rows.Next()
	if err != nil {
		return err
	}
	t.n++
	if p, ok := t.rows.(*parquetRows); ok {
		for _, column := range p.lists {
			if f := t.fields[column]; f.isUsed() {
				return t.at(fmt.Errorf("%s is a list of several values, but a row has one %v", p.names[column], f))
			}
		}
	}
	r.fill(t.fields, values)
	return nil
}

func (t *rowTable) at(err error) *LineError { return &LineError{Line: t.n, Err: err, ofRecord: true} }

func (r *record) fill(fields []field, values [][]byte) {
	for i, f := range fields {
		if f != noField && i < len(values) {
			r[f] = values[i]
		}
	}
}
