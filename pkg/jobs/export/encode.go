package export

import (
	"bufio"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// row is one exported edge, such as a like or a save.
type row struct {
	edge    likes.Edge
	likedAt time.Time // zero if unknown
	// These names never contain characters that need escaping in CSV.
	itemType, counter string
	// name is the user's pseudonym. It is set only if the export uses pseudonyms, in which case edge.User is 0.
	name Pseudonym
	// user and item hold the text ids. They are empty if the ids are integers.
	user, item string
}

// sink writes rows in one format.
type sink interface {
	add(rows []row) error
	// close flushes the output and writes the format's trailer, if it has one. Only
	// close may write the trailer, so that a failed export does not look complete.
	close() error
}

// newSink returns the sink for a format, with or without pseudonyms.
func newSink(out io.Writer, f Format, named bool, text ids.Text) (sink, error) {
	switch f {
	case CSV:
		l := &lines{out: bufio.NewWriterSize(out, bufferSize), header: csvHeader, line: csvLine}
		if named {
			l.header, l.line = csvNamedHeader, csvNamedLine
		}
		return l, nil
	case JSONL:
		buffered := bufio.NewWriterSize(out, bufferSize)
		return jsonLines{buffered, jsontext.NewEncoder(buffered, jsontext.AllowDuplicateNames(true))}, nil // a struct has none to look for
	case Parquet:
		return parquetOf(out, named, text), nil
	default:
		return nil, likes.Errorf(likes.ErrInvalid, "format %q, want csv, jsonl or parquet", f)
	}
}

// bufferSize is the size of the output buffer.
const bufferSize = 256 << 10

// lines is the sink for CSV.
type lines struct {
	out    *bufio.Writer
	header string // cleared once it has been written
	line   func(b []byte, r *row) []byte
	buf    []byte
}

func (l *lines) begin() error {
	_, err := l.out.WriteString(l.header)
	l.header = ""
	return err
}

func (l *lines) add(rows []row) error {
	if err := l.begin(); err != nil {
		return err
	}
	for i := range rows {
		l.buf = l.line(l.buf[:0], &rows[i])
		if _, err := l.out.Write(l.buf); err != nil {
			return err
		}
	}
	return nil
}

func (l *lines) close() error {
	if err := l.begin(); err != nil {
		return err
	}
	return l.out.Flush()
}

// timeLayout is RFC 3339 with microseconds, which is the precision of the stores.
const timeLayout = "2006-01-02T15:04:05.999999Z07:00"

func appendTime(b []byte, t time.Time) []byte { return t.UTC().AppendFormat(b, timeLayout) }

const (
	csvHeader = "user_id" + csvColumns
	// The user column is renamed, so that pseudonyms cannot be imported as ids by mistake.
	csvNamedHeader = "pseudonym" + csvColumns
	csvColumns     = ",item_type,item_id,liked_at,counter\n"
)

// csvID appends an id as a CSV field. A text id is quoted. If it looks like a formula,
// it also gets a leading apostrophe, so that spreadsheets do not evaluate it.
func csvID(b []byte, id int64, text string) []byte {
	if text == "" {
		return strconv.AppendInt(b, id, 10)
	}
	if b = append(b, '"'); ids.LooksLikeFormula(text) {
		b = append(b, '\'')
	}
	return append(append(b, strings.ReplaceAll(text, `"`, `""`)...), '"')
}

// textOf returns a text id, or else the digits of an integer one.
func textOf(id int64, text string) string {
	if text == "" {
		return strconv.FormatInt(id, 10)
	}
	return text
}

func csvLine(b []byte, r *row) []byte {
	return csvRest(csvID(b, int64(r.edge.User), r.user), r)
}

func csvNamedLine(b []byte, r *row) []byte { return csvRest(append(b, r.name[:]...), r) }

func csvRest(b []byte, r *row) []byte {
	b = append(b, ',')
	b = append(b, r.itemType...)
	b = append(b, ',')
	b = csvID(b, int64(r.edge.Item.ID), r.item)
	b = append(b, ',')
	if !r.likedAt.IsZero() {
		b = appendTime(b, r.likedAt)
	}
	b = append(b, ',')
	b = append(b, r.counter...)
	return append(b, '\n')
}

// jsonRow is a line of JSON. Ids are strings, because JavaScript rounds large 64-bit integers.
type jsonRow struct {
	UserID    string     `json:"user_id,omitzero"`
	Pseudonym string     `json:"pseudonym,omitzero"`
	ItemType  string     `json:"item_type"`
	ItemID    string     `json:"item_id"`
	LikedAt   *time.Time `json:"liked_at"`
	Counter   string     `json:"counter"`
}

// jsonLines is the sink for JSON Lines.
type jsonLines struct {
	out  *bufio.Writer
	json *jsontext.Encoder
}

func (l jsonLines) add(rows []row) error {
	var line jsonRow
	var likedAt time.Time
	for i := range rows {
		r := &rows[i]
		line = jsonRow{ItemType: r.itemType, ItemID: textOf(int64(r.edge.Item.ID), r.item), Counter: r.counter}
		if r.edge.User == 0 {
			line.Pseudonym = string(r.name[:])
		} else {
			line.UserID = textOf(int64(r.edge.User), r.user)
		}
		if !r.likedAt.IsZero() {
			likedAt = r.likedAt.UTC().Truncate(time.Microsecond)
			line.LikedAt = &likedAt
		}

		if err := json.MarshalEncode(l.json, &line); err != nil {
			return err
		}
	}
	return nil
}

func (l jsonLines) close() error { return l.out.Flush() }
