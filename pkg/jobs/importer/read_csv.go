package importer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"likectl/pkg/ids"
)

// delimited reads CSV and similar formats. It does not use encoding/csv, because that package does not limit the
// size of a record, and loses the lines after a stray quote. It also supports neither CR as a line ending nor
// separators of several characters.
type delimited struct {
	lines     *lines
	separator string
	fields    []field
	// header is the header line, nil if there is none.
	header []byte
	// names are the column names in the header, normalized by fold.
	names []string
	// minCells is the minimum number of cells in a row. Unnamed columns at the end may be omitted.
	minCells int
	// above is the number of lines above the header that were skipped.
	above int
	// list is set if the input is a list of users to erase. Such an input is checked more strictly.
	list bool
	// catalog is set for items, blocks and follows.
	catalog, noQuotes bool
	// comments is the number of comment lines skipped below the header.
	comments int64
	// loose is true if rows may have any number of columns. This is allowed only in a list of users, where [ambiguityCheck]
	// checks the extra columns.
	loose bool
	text  ids.Text
	cells [][]byte // cells of the current row
	row   []byte   // text of the current row, or nil if it spans several lines
	line  int64    // number of the line on which the current row begins
}

var errOpenQuote = errors.New(`a quoted value is not closed: extraneous or missing " in quoted-field`)

// decoration matches the horizontal lines, footers and code fences around a table that was copied from psql, mysql
// or Markdown. It also matches the end of a COPY block, and the time that SQL Server's studio prints last.
var decoration = regexp.MustCompile(`^\s*(` + "```" + `\w*|[-+|=: ]*[-=]{3}[-+|=: ]*|\(\d+ \pL[\pL() ]*\)|\\\.|` +
	`\pL[\pL' ]*: \d{4}-\d\d-\d\dT[\d:]+\.\d{7}[-+][\d:]+)\s*$`)

func isDecoration(line []byte) bool {
	return (line[0] < '0' || line[0] > '9') && line[0] != '"' && decoration.Match(line)
}

// isUnderline reports whether a line has only dashes in several columns, as sqlcmd writes below the header.
func (d *delimited) isUnderline(line []byte) bool {
	return bytes.Contains(line, []byte("--")) && len(bytes.Trim(line, "- "+d.separator)) == 0 && len(d.fields) > 1
}

func isComment(line []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(line), []byte{'#'}) }

func (d *delimited) at(err error) *LineError { return &LineError{Line: d.line, Err: err} }

func (d *delimited) next(r *record) error {
	for {
		line, err := d.lines.next()
		d.line, d.row = d.lines.n, nil
		switch {
		case errors.Is(err, ErrLineTooLong):
			return d.at(err)
		case err != nil:
			return err
		case bytes.Equal(line, d.header), isDecoration(line), d.isUnderline(line): // concatenated files repeat the header
			continue
		case isComment(line):
			// A data row may also begin with #, as in a hashtag or a spreadsheet's #N/A. Treat the line as data if
			// it has the right number of cells, except in a list of users.
			if cells := d.cellsOf(line, d.separator); d.list || len(cells) != len(d.fields) {
				d.comments++
				continue
			}
		}
		if d.row = line; d.split(line) == unclosed {
			d.row = nil // readMultiline overwrites the buffer that holds the line
			if err := d.readMultiline(line); err != nil {
				return err
			}
		}
		used := len(d.cells)
		for used > 0 && len(bytes.TrimSpace(d.cells[used-1])) == 0 {
			used--
		}
		if used == 0 {
			continue
		}
		if header, same := d.isHeader(); same {
			continue
		} else if header {
			return refuse(d.at(errors.New("it is a second header, with other columns than the first; split the input here")))
		}
		if d.list {
			used = len(d.cells)
		}
		if !d.loose && (used > len(d.fields) || len(d.cells) < d.minCells) {
			return d.at(d.errWidth())
		}
		r.fill(d.fields, d.cells)
		return nil
	}
}

func (d *delimited) errWidth() error {
	other := "the header"
	if d.header == nil {
		other = "the first row"
	}
	return fmt.Errorf("it has %d columns, %s has %d", len(d.cells), other, len(d.fields))
}

// readMultiline reads the remaining lines of a row that has a line break inside quotes. If the quote is not closed
// properly, it reports only the first line as bad, and puts the other lines back to be read again. It refuses the
// whole input if one of those lines is too long to be put back, or if [delimited.checkNotRows] does.
func (d *delimited) readMultiline(first []byte) error {
	row := slices.Clone(first)
	var ahead [][]byte
	for state := unclosed; state == unclosed && len(row) < d.lines.buf.Size(); {
		line, err := d.lines.raw()
		if errors.Is(err, io.EOF) {
			break
		}
		if errors.Is(err, ErrLineTooLong) {
			return refuse(d.at(errOpenQuote))
		}
		if err != nil {
			return err
		}
		ahead = append(ahead, slices.Clone(line))
		row = append(row, '\n')
		row = append(row, line...)

		// Split the row again only if this line can close the quote, with either way of escaping a quote.
		quotesPaired := bytes.Count(line, []byte{'"'})%2 == 0 && bytes.Count(line, escapedQuote)%2 == 0
		if quotesPaired {
			continue
		}
		state = d.split(row)
		if state == closed {
			return d.checkNotRows(row)
		}
	}

	d.lines.unread(ahead...)
	switch {
	case len(row) >= d.lines.buf.Size():
		return d.at(fmt.Errorf("%w, or the row is longer than %d bytes", errOpenQuote, d.lines.buf.Size()))
	case bytes.Contains(row, escapedQuote):
		return d.at(fmt.Errorf(`%w; if a backslash escapes the quote after it, export the file with "" in place of \"`, errOpenQuote))
	default:
		return d.at(fmt.Errorf("%w; if the file does not quote its values, add --no-quotes", errOpenQuote))
	}
}

// checkNotRows refuses a tab-separated row whose lines are whole rows themselves. Two stray quotes would otherwise hide
// the rows between them, and give the first item the settings of the last.
func (d *delimited) checkNotRows(row []byte) error {
	for line := range bytes.Lines(row) {
		if !d.catalog || d.separator != "\t" || bytes.Count(line, []byte{'\t'}) != len(d.fields)-1 {
			return nil
		}
	}
	return refuse(d.at(errors.New("a quoted value spans lines that look like whole rows; if the file does not quote its values, add --no-quotes")))
}

var (
	escapedQuote = []byte(`\"`)
	// doubleQuotes converts quotes that are escaped with a backslash, as MySQL and PHP write them.
	doubleQuotes = strings.NewReplacer(`\\`, `\`, `\"`, `""`)
)

// splitQuoted divides a row into d.cells. In a catalog, a row that is malformed as standard CSV is read with backslash
// escapes if that mends it. Otherwise a quote in a post's text would shift another value into the place of its visibility.
func (d *delimited) splitQuoted(row []byte) (state quoting) {
	d.cells, state = splitCells(d.cells[:0], row, d.separator, d.hasText())
	if !d.catalog || state == unclosed || state == closed && len(d.cells) == len(d.fields) || !bytes.Contains(row, escapedQuote) {
		return state
	}
	if cells, escaped := splitCells(nil, []byte(doubleQuotes.Replace(string(row))), d.separator, d.hasText()); escaped != stray {
		d.cells, state = cells, escaped
	}
	return state
}

// cellsOf is like split, but honours [Layout.NoQuotes].
func (d *delimited) cellsOf(row []byte, separator string) [][]byte {
	switch {
	case !d.noQuotes:
		return split(row, separator)
	case separator == " ":
		return bytes.Fields(row)
	default:
		return bytes.Split(row, []byte(separator))
	}
}

// quoting is the state of a row's quotes at the end of a line.
type quoting int

const (
	closed quoting = iota
	// stray means that more text follows a closing quote in the same cell. The quotes are then part of the value.
	stray
	unclosed
)

// split returns the cells of a row.
func split(row []byte, separator string) [][]byte {
	cells, _ := splitCells(nil, row, separator, false)
	return cells
}

// splitCells splits row and appends the pieces to cells. The pieces share memory with row, so an escaped quote ("")
// is left as it is.
func splitCells(cells [][]byte, row []byte, separator string, keepQuotes bool) ([][]byte, quoting) {
	sep, state := []byte(separator), closed
	if separator == " " {
		row = bytes.TrimSpace(row)
	}
	for {
		for len(row) > 0 && row[0] == ' ' {
			row = row[1:]
		}
		if len(row) > 0 && row[0] == '"' {
			end := closingQuote(row)
			if end < 0 {
				return cells, unclosed
			}
			cell, rest := row[1:end], row[end+1:]
			if keepQuotes {
				cell = row[:end+1]
			}
			if separator != " " {
				rest = bytes.TrimLeft(rest, " ")
			}
			if len(rest) == 0 {
				return append(cells, cell), state
			}
			if bytes.HasPrefix(rest, sep) {
				cells, row = append(cells, cell), rest[len(sep):]
				continue
			}
			state = stray
		}
		cell, rest, more := bytes.Cut(row, sep)
		if cells, row = append(cells, cell), rest; !more {
			return cells, state
		}
	}
}

// closingQuote returns the index of the quote that closes text[0], or -1.
func closingQuote(text []byte) int {
	for i := 1; i < len(text); i++ {
		if text[i] != '"' {
			continue
		}
		if i+1 == len(text) || text[i+1] != '"' {
			return i
		}
		i++
	}
	return -1
}
