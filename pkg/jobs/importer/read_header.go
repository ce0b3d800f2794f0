package importer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// maxAbove is the maximum number of title lines above the header.
const maxAbove = 30

// example returns a header and a value of --columns that suit the kind of input.
func (s *schema) example() (header, positions string) {
	switch {
	case s.table == store.ItemsTable:
		return "item_type,item_id,owner_id,visibility", "item_id=1,owner_id=2,visibility=3"
	case s.table == store.BlocksTable:
		return "blocker_id,blocked_id", "blocker_id=1,blocked_id=2"
	case s.table == store.FollowsTable:
		return "follower_id,followee_id", "follower_id=1,followee_id=2"
	case s.usersOnly:
		return "user_id", "user_id=1"
	case s.tally:
		return "item_type,item_id,count", "item_id=1,count=2"
	default:
		return "user_id,item_type,item_id,liked_at", "user_id=1,item_id=2"
	}
}

func (s *schema) errNoHeader() error {
	header, positions := s.example()
	return fmt.Errorf("it is no header: the first line has to name the columns, as in %s; "+
		"for a file without a header, add --no-header and give positions, as in --columns %s", header, positions)
}

var (
	// assignment matches the start of a script that assigns an array to a variable, as some account archives have it.
	assignment = regexp.MustCompile(`^\s*((export|var|let|const)\s+)*[\w$.]+\s*=\s*\[\s*(\{|\]|$)`)
	errScript  = errors.New(`it is JavaScript around a JSON array; take the array out with sed '1s/^[^=]*=//; $s/;\s*$//'`)
)

// separators returns the candidate separators, most likely first.
func (l Layout) separators() []string {
	if l.Separator != "" {
		return []string{l.Separator}
	}
	return []string{",", "\t", ";", "|", "::", " "}
}

// openDelimited detects the separator and the header of CSV-like text. The header is the first line that names the
// required columns. It must come before any row of data.
func openDelimited(in *lines, l Layout, s *schema) (table, error) {
	d := &delimited{lines: in, list: s.usersOnly, text: s.text, catalog: s.table != "", noQuotes: l.NoQuotes}
	var best *LineError // why the best candidate for a header was rejected
	bestScore := 0
	hasContent := false

	for d.above <= maxAbove {
		line, err := in.next()
		d.line = in.n
		if errors.Is(err, io.EOF) {
			break
		}
		if errors.Is(err, ErrLineTooLong) {
			return nil, d.at(err)
		}
		if err != nil {
			return nil, fmt.Errorf("read the header: %w", err)
		}
		hasContent = true

		// Some lines name the separator, or show that the input has another format.
		if sep, ok := bytes.CutPrefix(bytes.Trim(line, `"`), []byte("sep=")); ok && len(sep) == 1 { // Excel's "sep=;" line
			l.Separator = string(sep)
			continue
		}
		if bytes.HasPrefix(line, []byte(`{"`)) && !l.NoHeader { // JSON Lines below a title
			in.unread(slices.Clone(line))
			return openJSON(in, objectPerLine, s), nil
		}
		if d.line == 1 && assignment.Match(line) {
			return nil, d.at(errScript)
		}

		// Skip decoration. The first row of data ends the search for a header.
		comment := isComment(line)
		data := isData(line, l, s) && !s.text.Any()
		switch {
		case isDecoration(line), comment && (l.NoHeader || s.usersOnly), len(bytes.Trim(line, ",;\t \"")) == 0:
			continue
		case l.NoHeader, data && s.usersOnly && best == nil && !s.given[userID]:
			return d, d.usePositions(line, l, s)
		case data && best == nil:
			return nil, d.at(s.errNoHeader())
		case data:
			return nil, best
		}

		// Try the line as a header, with each separator.
		for _, sep := range l.separators() {
			names := headerNames(line, sep)
			fields, err := s.match(names)
			// A sentence such as "sorted by user_id" is not a header.
			known := len(fields) - countOf(fields, noField)
			if sep == " " && l.Separator == "" && known < 2 {
				continue
			}
			if err == nil && (len(names) > 1 || sep == l.separators()[0]) {
				return d, d.useHeader(line, sep, names, s)
			}
			// Of equally good lines, the last one above the data is the header. With text ids the later lines are data.
			score := 100*known + len(names) - countOf(names, "")
			better := best == nil || score > bestScore || (score == bestScore && !s.text.Any())
			if err != nil && !comment && better {
				best = d.at(err)
				bestScore = score
			}
		}

		if s.usersOnly && s.text.Users { // any line could be a text id, so do not skip it as a title
			if best != nil && (s.given[userID] || headerLine.Match(line)) {
				return nil, best
			}
			d.useColumn(line, l)
			return d, nil
		}
		if !comment {
			d.above++
		}
	}

	switch {
	case best != nil:
		return nil, best
	case hasContent:
		return nil, errors.New("the input has no rows, only comments or separators")
	default:
		return nil, errEmpty
	}
}

// useColumn sets d up to read a list of text ids that has no header. Every row must then have exactly one column.
func (d *delimited) useColumn(first []byte, l Layout) {
	d.lines.unread(slices.Clone(first))
	d.separator, d.fields, d.minCells = l.separators()[0], []field{userID}, 1
}

func countOf[T comparable](all []T, one T) (n int) {
	for _, other := range all {
		if other == one {
			n++
		}
	}
	return n
}

// isData reports whether a line must be data rather than a title or header. A line is data if two of its cells are
// numbers. In a list of users, a number in the first cell is enough.
func isData(line []byte, l Layout, s *schema) bool {
	if isComment(line) {
		return false
	}
	for _, sep := range l.separators() {
		cells := split(line, sep)
		if sep == " " && len(cells) > 0 && !isNumber(cells[0]) {
			continue
		}
		numbers := 0
		for i, cell := range cells {
			if !isNumber(cell) {
				continue
			}
			if numbers++; numbers == 2 || s.usersOnly && i == 0 && sep != " " {
				return true
			}
		}
	}
	return false
}

func isNumber(cell []byte) bool {
	cell = bytes.TrimSuffix(bytes.TrimSpace(cell), []byte(".0"))
	return len(cell) > 0 && len(bytes.Trim(cell, "0123456789")) == 0
}

func headerNames(line []byte, sep string) []string {
	// Some tools write the header as a comment.
	cells := split(bytes.TrimPrefix(line, []byte{'#'}), sep)
	names := make([]string, len(cells))
	for i, cell := range cells {
		names[i] = columnName(cell)
	}
	return names
}

func (d *delimited) useHeader(line []byte, sep string, names []string, s *schema) (err error) {
	d.header, d.separator = slices.Clone(line), sep
	d.fields, err = s.use(names)
	for _, name := range names {
		d.names = append(d.names, fold(name))
	}
	// A numeric name means that this is data.
	if i := slices.IndexFunc(d.fields, field.isID); i >= 0 && isNumber([]byte(names[i])) {
		return d.at(s.errNoHeader())
	}
	for d.minCells = len(names); names[d.minCells-1] == "" && d.fields[d.minCells-1] == noField; {
		d.minCells--
	}
	// In a list of users, allow rows of varying width if the numeric id comes first. In any later column, an extra
	// or missing cell could shift another value into the place of the id.
	d.loose = d.list && d.fields[0] == userID && !d.text.Users
	return err
}

// isHeader reports whether the row just read is another header, as in concatenated files. It also reports whether
// that header equals the first one.
func (d *delimited) isHeader() (header, same bool) {
	for i, name := range d.names {
		if d.fields[i].isID() && !d.hasCell(name) {
			return false, false
		}
	}
	named := 0
	for _, name := range d.names {
		if d.hasCell(name) {
			named++
		}
	}
	header = named >= 2 || named == 1 && len(d.names) == 1 // one value may equal a column's name by chance
	return header, header && slices.EqualFunc(d.cells, d.names, func(cell []byte, name string) bool { return fold(columnName(cell)) == name })
}

// hasCell reports whether the row just read contains the given column name. It runs for every row, so it compares
// the last letters first, which is cheaper than normalizing the cell.
func (d *delimited) hasCell(name string) bool {
	const lowerCase = 0x20
	return name != "" && slices.ContainsFunc(d.cells, func(cell []byte) bool {
		cell = bytes.TrimSpace(cell)
		return len(cell) >= len(name) && cell[len(cell)-1]|lowerCase == name[len(name)-1]|lowerCase && fold(columnName(cell)) == name
	})
}

// usePositions sets d up to read a table without a header. The given line is the table's first row.
func (d *delimited) usePositions(line []byte, l Layout, s *schema) error {
	d.lines.unread(slices.Clone(line))

	// Without --columns, assume the usual order of the fields.
	assumed := s.Columns == Columns{}
	if assumed && (s.table != "" || s.tally) {
		_, positions := s.example()
		return fmt.Errorf("with --no-header, give the position of each field, as in --columns %s", positions)
	}
	if assumed {
		order := []field{userID, itemType, itemID}
		if s.usersOnly {
			order = order[:1]
		} else if s.itemType != "" {
			order = []field{userID, itemID}
		}
		for i, f := range order {
			s.source[f] = strconv.Itoa(i + 1)
		}
	}
	for f, source := range s.source {
		if _, err := likes.ParseID(source); err != nil && source != "" {
			return fmt.Errorf("with --no-header, --columns takes positions from 1, not the name in %v=%s", field(f), source)
		}
	}

	// Choose the separator that puts the most valid ids in the id columns.
	var problem error
	bestScore := -1
	for _, sep := range l.separators() {
		if sep == " " && s.usersOnly && l.Separator == "" { // "1 234" may be one number
			continue
		}
		cells := d.cellsOf(line, sep)
		names := make([]string, len(cells))
		fields, err := s.match(names)
		score := min(len(cells), 99)
		for i, f := range fields {
			if f.isID() && isNumber(cells[i]) {
				score += 100
			}
		}
		if s.text.Any() { // take the first separator that gives the required columns; text ids may contain the others
			score = 0
			if err == nil {
				score = 1
			}
		}
		if score > bestScore {
			d.separator = sep
			d.fields = fields
			d.minCells = len(fields)
			bestScore = score
			problem = err
		}
	}

	if problem != nil && (s.table != "" || s.tally || len(s.rules.conditions)+len(s.rules.mappings) > 0) {
		return d.at(problem)
	}
	if problem != nil || (assumed && !s.usersOnly && slices.Contains(d.fields, noField)) {
		return d.at(fmt.Errorf("it has %d columns; give the positions of user_id and the other fields, "+
			"as in --columns user_id=1,item_id=2,liked_at=4 --item-type post", len(d.fields)))
	}

	for i, f := range d.fields {
		if f == noField {
			s.ignore("column " + strconv.Itoa(i+1))
		}
	}
	d.loose = d.list && d.fields[0] == userID && !d.text.Users
	return nil
}
