package importer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
)

// ReaderConfig says how an input is read.
type ReaderConfig struct {
	Format Format
	// Types are the item types that rows may name.
	Types likes.ItemTypes
	// Size is the file's size in bytes, or 0 if unknown. A very large file gets more memory for breaking ties
	// between rows with equal times.
	Size   int64
	Layout Layout
	// ItemType, Counter and DefaultTime are defaults for rows without those values.
	ItemType    string
	Counter     likes.Counter
	DefaultTime time.Time
	// Zone applies to times without a UTC offset. The default is UTC.
	Zone       *time.Location
	TimeFormat TimeFormat
	// Totals allows rows that give an item's initial number of views or shares; see [Reader.Total].
	Totals bool
	// Text says which ids are text; see [Import.SetKeysWith].
	Text ids.Text
	// Table is set if the rows are items, blocks or follows. Only an [Import] can use such rows.
	Table store.CatalogTable
	// Rules filters the rows and translates their values. It may be nil.
	Rules *Rules
	// Groups are the exclusive groups of counters, in which the later of two rows wins.
	Groups writerules.Groups
	// ExactIDs accepts text ids that look damaged by an export, such as 1.2E+17.
	ExactIDs bool
	// Compared is set for a [Comparison], which takes no starting totals and breaks ties itself.
	Compared bool
	// Rows is the number of good rows that [Survey] has counted.
	Rows int64
}

// Findings holds observations about the input that are worth reporting to the user.
type Findings struct {
	// Likes counts the rows that set each counter, and Unlikes those that clear one.
	Likes   map[likes.Counter]int64
	Unlikes int64
	// EmptyActions is the number of likes whose action is empty.
	EmptyActions int64
	Preview      Preview
	// Ignored lists the columns that do not map to any field.
	Ignored []string
	// HasTime and HasAction say whether a column holds that field.
	HasTime, HasAction bool
	// AboveHeader is the number of lines above the header that were skipped.
	AboveHeader int
	// Undated is the number of rows without a time. Zoneless is the number whose time has no UTC offset, and
	// Future is the number whose time is in the future.
	Undated, Zoneless, Future int64
	// Latest is the greatest time that a row has, and that is not in the future.
	Latest time.Time
	// Filtered is the number of rows that did not meet the conditions in [Rules].
	Filtered int64
	// Deleted is the number of items that the input deletes. WithoutVisibility is the number of visible items for which it
	// gives no visibility.
	Deleted, WithoutVisibility int64
	// MangledTopics counts the topics that look damaged. SeveralTopics is the number of items that get more than one.
	MangledTopics Mangled
	SeveralTopics int64
	// Lists counts the text ids that look like lists of ids.
	Lists Mangled
	// Comments is the number of lines below the header that were skipped because they begin with #.
	Comments int64
	// DoubtfulHeader is the line that was taken as the header although no column was chosen by its name, or "".
	DoubtfulHeader string
	// SumItem is the item whose starting total seems to be the sum of the others, or "". SumLine is its line.
	SumItem string
	SumLine int64
}

// Reader turns the rows of an input into replays: mutations that keep their original time. It is not safe for
// concurrent use.
type Reader struct {
	table     table
	schema    *schema
	config    ReaderConfig
	types     likes.ItemTypes
	typeNames []string
	times     *times
	start     time.Time
	ranks     *ranks // nil during Survey, and if config.Table or config.Compared is set
	fields    record
	texts     textIDs    // of the last row
	row       catalogRow // the last row, if config.Table is set
	at        time.Time  // the last row's time, or zero
	total     int64
	totals    map[store.Key]int64
	sums      map[likes.Counter]sumRow
	topics    map[likes.Item]seenTopic
	found     Findings

	standInLikes map[likes.Edge]bool
}

// OpenReader detects the format and reads the header, if any. A bad header is a [*LineError]. Empty input is an error
// too, since it usually means a failed export.
func OpenReader(src io.Reader, c ReaderConfig) (*Reader, error) {
	return openReader(src, c, filterBits(c.Size))
}

func openReader(src io.Reader, c ReaderConfig, filterBits uint) (*Reader, error) {
	return newReader(c, filterBits, func(s *schema) (table, error) { return openTable(src, c.Format, c.Layout, s) })
}

// OpenRows is like [OpenReader] for a source other than a file, such as a query result.
func OpenRows(rows Rows, c ReaderConfig) (*Reader, error) {
	return newReader(c, filterBits(c.Size), func(s *schema) (table, error) { return openRows(rows, s) })
}

func newReader(c ReaderConfig, filterBits uint, open func(*schema) (table, error)) (r *Reader, err error) {
	r = &Reader{
		schema: &schema{Columns: c.Layout.Columns, itemType: c.ItemType, types: c.Types, text: c.Text, table: c.Table},
		config: c, types: c.Types, typeNames: c.Types.Names(), totals: make(map[store.Key]int64),
		times: newTimes(c.Zone, c.TimeFormat), start: time.Now(), sums: make(map[likes.Counter]sumRow),
		found: Findings{Likes: map[likes.Counter]int64{}}, standInLikes: map[likes.Edge]bool{},
	}
	r.schema.tally = c.Table == "" && c.Counter.IsTally()
	if c.Rules != nil {
		r.schema.rules = c.Rules.clone()
	}
	if err := r.schema.checkOptions(); err != nil {
		return nil, err
	}
	if c.ItemType != "" {
		if _, err := findType(c.Types, r.typeNames, c.ItemType); err != nil {
			return nil, fmt.Errorf("--item-type: %w", err)
		}
	}
	if r.table, err = open(r.schema); err != nil {
		return nil, err
	}
	if filterBits > 0 && c.Table == "" && !c.Compared {
		r.ranks = newRanks(filterBits, c.Groups)
	}
	return r, nil
}

// Line returns the number of the line that was read last. As in an editor, numbering starts at 1 and includes the
// header and blank lines. For a format without lines, it returns the record number.
func (r *Reader) Line() int64 { return r.table.at(nil).Line }

// Place formats a [Reader.Line] number for messages: "line 7" or "record 7".
func (r *Reader) Place(line int64) string {
	at := r.table.at(nil)
	at.Line = line
	return at.Place()
}

// Total returns the count from the last row that gave a starting total, such as the number of views that an item
// already has. [Reader.Next] returns such a row as an Add mutation, which does not contain the count.
func (r *Reader) Total() int64 { return r.total }

// Findings returns the observations about the rows read so far.
func (r *Reader) Findings() Findings {
	f := r.found
	f.Ignored, f.Zoneless = r.schema.ignored, r.times.zoneless
	f.HasTime = r.schema.present[likedAt]
	f.HasAction = r.schema.present[action]
	for _, row := range r.sums {
		if row.found() && row.line > f.SumLine {
			f.SumItem, f.SumLine = row.item, row.line
		}
	}
	if d, ok := r.table.(*delimited); ok {
		f.AboveHeader, f.Comments = d.above, d.comments
		if r.config.Text.Any() && !slices.ContainsFunc(d.names, r.schema.knows) {
			f.DoubtfulHeader = string(clip(d.header))
		}
	}
	return f
}

// Next returns the next replay, or io.EOF. A [*LineError] reports a bad line, and reading can continue after it.
// Every other error is fatal. A fatal error wraps [ErrRefused] if the content of the input caused it.
func (r *Reader) Next() (likes.Mutation, error) {
	m, err := r.read()
	if err != nil {
		return likes.Mutation{}, r.classifyError(err)
	}
	r.observe(m)

	switch {
	case m.Op == likes.Add, r.ranks == nil:
	case isUndated(&m):
		r.ranks.undated(&m, r.Line())
	default:
		if err := r.ranks.rank(&m); err != nil {
			return likes.Mutation{}, r.table.at(err)
		}
	}
	return m, nil
}

// classifyError converts a read error into the error to report. Some problems in one row, such as an ambiguous date, suggest
// that other rows are misread too. These become ErrRefused, so that the caller cannot skip the row and continue.
func (r *Reader) classifyError(err error) error {
	var bad *LineError
	switch {
	case errors.As(err, &bad):
		if errors.Is(err, errDateOrder) || errors.Is(err, errMixedDate) || errors.As(err, new(ambiguousError)) {
			return refuse(bad)
		}
		return err
	case errors.Is(err, io.EOF), errors.Is(err, ErrRefused):
		return err
	default:
		return &ReadError{r.table.at(nil).Place(), err}
	}
}

// nextRecord fills r.fields from the next row that meets the --where conditions.
func (r *Reader) nextRecord() error {
	for ; ; r.found.Filtered++ {
		r.fields = record{}
		err := r.table.next(&r.fields)
		if errors.Is(err, io.EOF) {
			if mistake := r.schema.rules.checkMatched(r.schema.kept, r.found.Filtered); mistake != nil {
				return likes.Errorf(ErrRefused, "%w", mistake)
			}
		}
		if err != nil {
			return err
		}
		if r.schema.rules.keep(&r.fields) {
			break
		}
	}

	err := r.schema.checkWatched(&r.fields)
	r.schema.kept++
	if err := cmp.Or(err, r.schema.complete(&r.fields)); err != nil {
		return r.table.at(err)
	}
	for f := range firstFilter {
		if len(r.fields[f]) > 0 && !f.isText(r.config.Text) {
			r.fields[f] = bytes.TrimSpace(r.fields[f])
		}
	}
	return nil
}

// read returns the next row as a mutation. Its clock does not have a tie-breaking rank yet.
func (r *Reader) read() (m likes.Mutation, err error) {
	if err := r.nextRecord(); err != nil {
		return m, err
	}
	if r.config.Table != "" {
		if r.row, err = r.catalogRow(); err == nil && r.config.Table == store.ItemsTable {
			r.observeItem()
			r.observeTopic()
		}
	} else if m, err = r.mutation(); err == nil && m.Op != likes.Add {
		err = r.date(&m)
	}
	if err != nil {
		return m, r.table.at(err)
	}
	return m, nil
}

// date sets m.Fixed and m.LikedAt from the row's liked_at field.
func (r *Reader) date(m *likes.Mutation) error {
	at, err := r.times.parse(r.fields[likedAt])
	if err != nil {
		return fmt.Errorf("liked_at %q %w", clip(r.fields[likedAt]), err)
	}
	hasOwnTime := !at.IsZero()
	if !hasOwnTime {
		at = r.config.DefaultTime
	}
	r.at = at

	const clockSkew = time.Minute
	m.Fixed = clockBefore(r.start, at)
	switch {
	case at.IsZero():
		r.found.Undated++
		at, m.Fixed = likes.Undated(), undatedLike
	case at.After(r.start.Add(clockSkew)):
		r.found.Future++
	case hasOwnTime && at.After(r.found.Latest):
		r.found.Latest = at
	}
	if m.Op == likes.Set || at.After(r.start) { // pkg/serving/writerules needs LikedAt to recognize a row dated in the future
		m.LikedAt = at
	}
	return nil
}
