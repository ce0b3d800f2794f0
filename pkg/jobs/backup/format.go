package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	formatName = "likectl-backup"
	// These are the format versions. Version 2 puts the edges first, and may have a [laterVotes] section.
	catalogFirst, edgesFirst = 1, 2

	// maxLine and maxWindow bound the memory that a damaged file can ask for.
	maxLine   = 256 << 10
	maxWindow = 128 << 20
)

// required lists the tables with which every file of version 1 begins, in this order.
var required = []*tables.Table{tables.Items, tables.Blocks, tables.ItemBlocks, tables.Follows, tables.Edges, tables.Counters, tables.Events}

// unlockedItems has the columns with which the files of earlier releases begin the table items. At the first page with a
// locked item, they begin it again with all columns.
var unlockedItems = &tables.Table{Name: tables.Items.Name, Keys: tables.Items.Keys, Columns: tables.Items.Columns[:tables.Items.Index("locked")]}

// optional reports whether a backup may omit table t. Such a table is omitted if it is empty, or if the release that
// wrote the backup did not have it.
func optional(t *tables.Table) bool {
	return !slices.Contains(required, t) && t != tables.Erasures && t != tables.ItemTypes // the header has the item types
}

// sections returns the tables in the order in which they appear in a file. Erasures come last. If erasures were restored
// earlier, the store would drop likes that an unfinished user merge still has to move.
func sections(version int) []*tables.Table {
	all := slices.Concat(required, tables.Where(optional), []*tables.Table{tables.Erasures})
	if i := slices.Index(all, tables.Edges); version == edgesFirst {
		all = slices.Concat([]*tables.Table{tables.Edges, laterVotes}, all[:i], all[i+1:])
	}
	return all
}

// Header is the first line of a file.
type Header struct {
	Format    string                    `json:"format"`
	Version   int                       `json:"version"`
	CreatedAt time.Time                 `json:"created_at"`
	Tier      int                       `json:"tier"`
	ItemTypes map[string]likes.ItemType `json:"item_types"`
	HashKey   string                    `json:"user_hash_key"`
	IDs       ids.Text                  `json:"text_ids,omitzero"`
	Counters  profile.Counters          `json:"counters,omitempty"`
	Policy    profile.Policy            `json:"policy,omitzero"`
	Features  *profile.Features         `json:"features,omitempty"`
	Guards    profile.Guards            `json:"guards,omitempty"`
	// Identity is set if the store has been given a new one. Otherwise it follows from HashKey.
	Identity string `json:"identity,omitempty"`
	// Estimate is the approximate number of rows in the file.
	Estimate int64 `json:"estimated_rows"`
}

// control is a JSON line after the header. It starts a table, ends the file, or reports that the writer failed.
type control struct {
	Table   string   `json:"table,omitempty"`
	Columns []string `json:"columns,omitempty"`
	SHA256  string   `json:"sha256,omitempty"`
	Error   string   `json:"error,omitempty"`
}

func columnNames(t *tables.Table) []string {
	return tables.Map(t.Columns, func(c tables.Column) string { return c.Name })
}

// encoder writes a file.
type encoder struct {
	zip  *zstd.Encoder
	sum  hash.Hash
	text []byte
	scan forecast.Scan
}

func newEncoder(w io.Writer) (*encoder, error) {
	zip, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	return &encoder{zip: zip, sum: sha256.New()}, err
}

func (e *encoder) Write(p []byte) (int, error) {
	e.sum.Write(p)
	return e.zip.Write(p)
}

func (e *encoder) line(v any) error { return json.NewEncoder(e).Encode(v) }

// section writes a table.
func (e *encoder) section(ctx context.Context, t *tables.Table, walk func(context.Context, *tables.Table, func([]tables.Row) error) error) error {
	begin := sync.OnceValue(func() error { return e.line(control{Table: t.Name, Columns: columnNames(t)}) })
	err := walk(ctx, t, func(rows []tables.Row) error {
		return cmp.Or(begin(), e.rows(t, rows), e.scan.Add(len(rows)))
	})
	if err != nil || optional(t) {
		return err
	}
	return begin()
}

func (e *encoder) rows(t *tables.Table, rows []tables.Row) error {
	text := e.text[:0]
	for _, r := range rows {
		if t == tables.Edges || t == laterVotes {
			r = tables.WithoutStaleTime(r)
		}
		for i, c := range t.Columns {
			switch c.Kind {
			case tables.UUID:
				text = hex.AppendEncode(text, []byte(r.Bytes))
			case tables.Text: // names contain no tabs or newlines, so nothing is escaped
				text = append(text, r.Bytes...)
			default:
				text = strconv.AppendInt(text, r.N[i], 10)
			}
			text = append(text, '\t')
		}
		text[len(text)-1] = '\n'
	}
	e.text = text
	_, err := e.Write(text)
	return err
}

// end writes the last line of the file. That line holds the checksum or, if the backup failed, the error.
func (e *encoder) end(failure error) error {
	last := control{SHA256: hex.EncodeToString(e.sum.Sum(nil))}
	if failure != nil {
		last = control{Error: failure.Error()}
	}
	if err := e.line(last); err != nil {
		return err
	}
	return e.zip.Close()
}

// ErrBadFile is wrapped by the errors about a file that is not a whole backup.
var ErrBadFile = errors.New("not a usable backup")

func bad(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrBadFile, fmt.Sprintf(format, args...))
}

// decoder reads a file.
type decoder struct {
	zip     *zstd.Decoder
	in      *errorTrackingReader
	lines   *bufio.Reader
	sum     hash.Hash
	number  int64 // number of the line read last
	summary Summary
}

// errorTrackingReader is a reader that remembers I/O errors, so that they are not mistaken for a corrupt file.
type errorTrackingReader struct {
	io.Reader
	err error
}

func (w *errorTrackingReader) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		w.err = err
	}
	return n, err
}

// decode reads a whole file and passes its rows to f, up to a page at a time. The checksum comes last, so the
// rows can be trusted only if decode returns no error.
func decode(r io.Reader, progress *Progress, f func(*tables.Table, []tables.Row) error) (Summary, error) {
	d, err := openDecoder(r)
	if err != nil {
		return Summary{}, err
	}
	defer d.zip.Close()
	if err := d.header(); err != nil {
		return Summary{}, err
	}
	progress.total.CompareAndSwap(0, d.summary.Header.Estimate)
	line, err := d.next()
	for _, t := range sections(d.summary.Header.Version) {
		if err != nil {
			return Summary{}, err
		}
		line, err = d.section(t, line, func(rows []tables.Row) error {
			d.summary.count(t, rows)
			defer progress.done.Add(int64(len(rows)))
			return f(t, rows)
		})
	}
	if err == nil {
		err = d.trailer(line)
	}
	return d.summary, err
}

// next returns a line with its line feed, valid until the next call.
func (d *decoder) next() ([]byte, error) {
	d.number++
	line, err := d.lines.ReadSlice('\n')
	switch {
	case err == nil:
		return line, nil
	case d.in.err != nil:
		return nil, d.in.err
	case d.number == 1 && errors.Is(err, zstd.ErrMagicMismatch):
		return nil, bad("it is not zstd-compressed, as the files of `likectl backup` are; CSV and JSONL files are for `likectl import`")
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return nil, bad("it is truncated after %d lines", d.number-1)
	default:
		return nil, bad("it is damaged near line %d: %v", d.number, err)
	}
}

func openDecoder(r io.Reader) (d *decoder, err error) {
	d = &decoder{in: &errorTrackingReader{Reader: r}, sum: sha256.New(), summary: Summary{justErased: map[store.UserHash]bool{}}}
	d.zip, err = zstd.NewReader(d.in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	d.lines = bufio.NewReaderSize(d.zip, maxLine)
	return d, err
}

func (d *decoder) header() error {
	line, err := d.next()
	if err != nil {
		return err
	}
	d.sum.Write(line)
	h := &d.summary.Header
	malformed := json.Unmarshal(line, h)
	switch {
	case h.Format != formatName:
		if _, err := d.control(line); err != nil && !errors.Is(err, ErrBadFile) {
			return err
		}
		return bad("it does not begin like a file of `likectl backup`")
	case h.Version != catalogFirst && h.Version != edgesFirst:
		return bad("it has format version %d and this likectl reads up to version %d; use the likectl that wrote it, or a later one", h.Version, edgesFirst)
	}
	_, badTypes := likes.NewItemTypes(h.ItemTypes)
	if key, err := hex.DecodeString(h.HashKey); err != nil || len(key) != 16 || malformed != nil || badTypes != nil && len(h.ItemTypes) > 0 {
		return bad("its header is damaged")
	}
	return nil
}

func (d *decoder) control(line []byte) (c control, err error) {
	if err := json.Unmarshal(line, &c); err != nil {
		return c, bad("it is damaged at line %d", d.number)
	}
	if c.Error != "" {
		return c, errors.New(c.Error)
	}
	return c, nil
}

// section reads a table from its first line on, and returns the line that follows it.
func (d *decoder) section(t *tables.Table, line []byte, f func([]tables.Row) error) ([]byte, error) {
	c, err := d.control(line)
	if err != nil {
		return nil, err
	}
	if c.Table != "" && c.Table != laterVotes.Name && tables.Named(c.Table) == nil {
		return nil, bad("it has the table %q, which this likectl does not know; use the likectl that wrote it, or a later one", c.Table)
	}
	if c.Table != t.Name && optional(t) {
		return line, nil
	}
	if t == tables.Items && c.Table == t.Name && slices.Equal(c.Columns, columnNames(unlockedItems)) {
		if line, err = d.rows(unlockedItems, line, f); err != nil {
			return nil, err
		}
		if c, err = d.control(line); err != nil || c.Table != t.Name {
			return line, err
		}
	}
	if c.Table != t.Name || !slices.Equal(c.Columns, columnNames(t)) {
		return nil, bad("it is damaged: line %d does not begin the table %s, as format version %d requires", d.number, t.Name, d.summary.Header.Version)
	}
	return d.rows(t, line, f)
}

// rows reads the rows after the line that begins a table, and returns the line that follows them.
func (d *decoder) rows(t *tables.Table, line []byte, f func([]tables.Row) error) (_ []byte, err error) {
	rows := make([]tables.Row, 0, tables.Page)
	for {
		d.sum.Write(line)
		if line, err = d.next(); err != nil {
			return nil, err
		}
		end := line[0] == '{'
		if len(rows) == cap(rows) || end && len(rows) > 0 {
			if err := f(rows); err != nil {
				return nil, err
			}
			rows = rows[:0]
		}
		if end {
			return line, nil
		}
		row, ok := parseRow(t, line[:len(line)-1])
		if !ok {
			return nil, bad("it is damaged: line %d is not a row of %s", d.number, t.Name)
		}
		rows = append(rows, row)
	}
}

func parseRow(t *tables.Table, line []byte) (r tables.Row, ok bool) {
	more := false
	for i, c := range t.Columns {
		var field []byte
		var err error
		switch field, line, more = bytes.Cut(line, []byte{'\t'}); c.Kind {
		case tables.UUID:
			field, err = hex.AppendDecode(nil, field)
			r.Bytes = string(field)
		case tables.Text:
			r.Bytes = string(field)
		default:
			r.N[i], err = strconv.ParseInt(string(field), 10, 64)
		}
		if err != nil || c.Kind == tables.UUID && len(field) != 16 {
			return r, false
		}
	}
	return r, !more
}

func (d *decoder) trailer(line []byte) error {
	c, err := d.control(line)
	if err != nil {
		return err
	}
	if d.summary.SHA256 = hex.EncodeToString(d.sum.Sum(nil)); c.SHA256 != d.summary.SHA256 {
		return bad("it is damaged: its checksum does not match")
	}
	switch _, err := d.lines.ReadByte(); {
	case d.in.err != nil:
		return d.in.err
	case !errors.Is(err, io.EOF):
		return bad("its end is truncated, damaged or followed by something else")
	}
	return nil
}
