package export

import (
	"bufio"
	"io"
	"strconv"
	"strings"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/pseudonym"
)

// row is one exported edge, such as a like or a save.
type row struct {
	edge    likes.Edge
	likedAt time.Time // zero if unknown
	// These names never contain characters that need escaping in CSV or JSON.
	itemType, counter string
	// name is the user's pseudonym. It is set only if the export uses pseudonyms, in which case edge.User is 0.
	name pseudonym.Name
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
		l := &lines{out: bufio.NewWriterSize(out, bufferSize), line: jsonLine}
		if named {
			l.line = jsonNamedLine
		}
		return l, nil
	case Parquet:
		return parquetOf(out, named, text), nil
	default:
		return nil, likes.Errorf(likes.ErrInvalid, "format %q, want csv, jsonl or parquet", f)
	}
}

// bufferSize is the size of the output buffer.
const bufferSize = 256 << 10

// lines is the sink for line-based formats.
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

// jsonID appends an id as the contents of a JSON string, without the surrounding quotes.
// Text ids contain no control characters, so only backslashes and quotes need escaping.
func jsonID(b []byte, id int64, text string) []byte {
	if text == "" {
		return strconv.AppendInt(b, id, 10)
	}
	return append(b, strings.ReplaceAll(strings.ReplaceAll(text, `\`, `\\`), `"`, `\"`)...)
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

// jsonLine appends a row as a line of JSON. Ids are strings, because JavaScript rounds large 64-bit integers.
func jsonLine(b []byte, r *row) []byte {
	b = append(b, `{"user_id":"`...)
	return jsonRest(jsonID(b, int64(r.edge.User), r.user), r)
}

func jsonNamedLine(b []byte, r *row) []byte {
	b = append(b, `{"pseudonym":"`...)
	return jsonRest(append(b, r.name[:]...), r)
}

func jsonRest(b []byte, r *row) []byte {
	b = append(b, `","item_type":"`...)
	b = append(b, r.itemType...)
	b = append(b, `","item_id":"`...)
	b = jsonID(b, int64(r.edge.Item.ID), r.item)
	if r.likedAt.IsZero() {
		b = append(b, `","liked_at":null`...)
	} else {
		b = append(appendTime(append(b, `","liked_at":"`...), r.likedAt), '"')
	}
	b = append(b, `,"counter":"`...)
	b = append(b, r.counter...)
	return append(b, "\"}\n"...)
}
